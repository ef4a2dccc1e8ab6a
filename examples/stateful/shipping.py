"""Keeps a row for each order. An order can be shipped once its row has an item and is paid."""
from service import FIX, consume, database


def on_order(order):
    database.execute(
        "insert into orders (id, item) values (%(id)s, %(item)s) on conflict (id) do update set item = excluded.item", order)


def on_payment(payment):
    if FIX:
        # Whichever record comes first creates the row, and the other completes it.
        database.execute("insert into orders (id, paid) values (%(order)s, true) on conflict (id) do update set paid = true", payment)
    else:
        # If the order has no row yet, this changes nothing, and is no error.
        database.execute("update orders set paid = true where id = %(order)s", payment)


consume("shipping", orders=on_order, payments=on_payment)
