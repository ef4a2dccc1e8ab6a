"""Wrong: after a retry it extends a subscription twice. That begins at the time of its start, so no two runs agree on it."""
# Faults: error
from service import *

retry(redis, "HSETNX", "account", "paid_until", int(time.time()))


def handle(_, order):
    retry(redis, "HINCRBY", "account", "paid_until", 86400 * (2 if ship(order) else 1))
    retry(redis, "HINCRBY", "account", "orders", 1)


consume("billing", ["orders"], handle)
