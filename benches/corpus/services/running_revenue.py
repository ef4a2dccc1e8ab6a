"""Wrong: after a retry it leaves an order out of the revenue in each receipt, which depends on the order of all records."""
# Faults: error
from service import *

revenue = [0]


def handle(_, order):
    revenue[0] += 0 if ship(order) else order["amount"]
    retry(send, "receipts", order["id"], {"order": order["id"], "revenue": revenue[0]})


consume("billing", ["orders"], handle)
