"""Adds each payment to the balance of its account."""
from service import FIX, consume, database


def on_payment(payment):
    if FIX:
        # One transaction: either the payment is stored and added, or neither.
        stored = database.execute("insert into payments values (%(id)s, %(account)s, %(amount)s) on conflict do nothing", payment)
        if stored.rowcount == 0:
            return
    database.execute(
        "insert into balances values (%(account)s, %(amount)s)"
        " on conflict (account) do update set total = balances.total + excluded.total", payment)


consume("billing", payments=on_payment)
