"""Wrong: an order whose charge is declined is added to the revenue all the same."""
# Faults: reject
from service import *


def handle(_, order):
    is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]})
    retry(redis, "INCRBY", "revenue", order["amount"])


consume("billing", ["orders"], handle)
