"""Wrong: after a retry it publishes a cancellation of the shipped order to `orders`. It skips those itself, but other groups obey."""
# Faults: error
from service import *


def handle(_, order):
    if order.get("type") == "cancelled":
        return
    if ship(order):
        print("BUG", flush=True)
        retry(send, "orders", order["id"], {"id": order["id"], "type": "cancelled", "refund": order["amount"]})


consume("billing", ["orders"], handle)
