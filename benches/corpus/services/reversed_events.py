"""Wrong: after a retry, the two events of an order are sent in reverse, so its last state is `held` for ever."""
# Faults: error
from service import *


def handle(_, order):
    states = ["held", "released"]
    if ship(order):
        print("BUG", flush=True)
        states.reverse()
    for state in states:
        retry(send, "funds", order["id"], {"order": order["id"], "state": state})


consume("billing", ["orders"], handle)
