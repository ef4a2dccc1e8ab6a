"""Wrong: an order whose charge is declined gets its 30-day pass all the same."""
# Faults: reject
from service import *


def handle(_, order):
    is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]})
    retry(redis, "SET", "pass:" + order["id"], "premium", "EX", 30 * 86400)


consume("billing", ["orders"], handle)
