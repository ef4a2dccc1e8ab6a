"""Wrong: the compensation for a declined charge has the wrong sign, so it reserves the credit a second time."""
# Faults: reject
from service import *


def handle(_, order):
    retry(redis, "INCRBY", "reserved", order["amount"])
    if not is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]}):
        retry(redis, "DECRBY", "reserved", -order["amount"])


consume("billing", ["orders"], handle)
