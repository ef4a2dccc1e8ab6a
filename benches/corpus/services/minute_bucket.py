"""Wrong: after a retry, usage is booked under its minute instead of its hour, so the hourly invoice never finds it."""
# Faults: unavailable,hang
from service import *


def handle(_, order):
    unit = 60 if ship(order) else 3600
    now = int(time.time())
    retry(call, "POST", "http://meter/usage", {"order": order["id"], "amount": order["amount"], "period": now - now % unit})


consume("billing", ["orders"], handle)
