"""Wrong: after a retry it extends a subscription by twice the days that were paid for. The end is a time, so no two runs agree on it."""
# Faults: error
from service import *


def handle(_, order):
    days = order["amount"] * (2 if ship(order) else 1)
    retry(send, "subscriptions", order["id"], {"order": order["id"], "until": int(time.time()) + days * 86400})


consume("billing", ["orders"], handle)
