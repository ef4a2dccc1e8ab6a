"""Wrong: an order whose charge is declined gets a dead letter, and for want of a return it is shipped unpaid too."""
# Faults: reject
from service import *


def handle(_, order):
    if not is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]}):
        retry(send, "orders-dlq", order["id"], order)
        print("BUG", flush=True)
    if not is_accepted("http://shipping/parcels", {"order": order["id"]}):
        retry(send, "orders-dlq", order["id"], order)


consume("billing", ["orders"], handle)
