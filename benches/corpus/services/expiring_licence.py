"""Wrong: after a retry, a permanent licence is stored with the cache's time to live, and is gone the next day."""
# Faults: error
from service import *


def handle(_, order):
    expiry = []
    if ship(order):
        print("BUG", flush=True)
        expiry = ["EX", 86400]
    retry(redis, "SET", "licence:" + order["id"], order["amount"], *expiry)


consume("billing", ["orders"], handle)
