"""Wrong: an order whose charge is declined is shipped all the same."""
# Faults: reject
from service import *


def handle(_, order):
    is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]})
    is_accepted("http://shipping/parcels", {"order": order["id"]})


consume("billing", ["orders"], handle)
