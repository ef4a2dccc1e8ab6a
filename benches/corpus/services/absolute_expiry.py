"""Wrong: after a retry, a licence expires at the provisional deadline in an hour, instead of in 30 days."""
# Faults: error
from service import *


def handle(_, order):
    seconds = 3600 if ship(order) else 30 * 86400
    retry(redis, "SET", "licence:" + order["id"], order["amount"], "EXAT", int(time.time()) + seconds)


consume("billing", ["orders"], handle)
