"""Gets the tax for each order from a service, and writes one invoice to PostgreSQL. The table
`processed` is written in the same transaction, and filters out redelivered orders.

The bug: only the SELECT before the work decides whether an order is new. A member that loses its
partition after that check writes a second invoice, beside that of the new owner.
"""

import json
import time

from common import BUG, Orders, connect_to_postgres, post

db = connect_to_postgres(autocommit=True)


def tax_of(order):
    while (response := post("tax", "/quotes", json.dumps(order))) is None:
        time.sleep(1)
    return json.loads(response)["tax"]


def invoice(order):
    if db.execute("select from processed where order_id = %s", [order["id"]]).rowcount:
        return
    total = order["amount"] + tax_of(order)
    with db.transaction():
        first = db.execute("insert into processed values (%s) on conflict do nothing", [order["id"]]).rowcount
        if first or BUG:
            db.execute("insert into invoices values (%s, %s)", [order["id"], total])


orders = Orders()
while True:
    if (message := orders.poll()) is not None:
        invoice(json.loads(message.value()))
        orders.done(message)
