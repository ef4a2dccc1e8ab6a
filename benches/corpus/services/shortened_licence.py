"""Wrong: after a retry, a licence keeps its provisional time to live of an hour."""
# Faults: error
from service import *


def handle(_, order):
    retry(redis, "SET", "licence:" + order["id"], order["amount"], "EX", 3600)
    if not ship(order):
        retry(redis, "EXPIRE", "licence:" + order["id"], 30 * 86400)


consume("billing", ["orders"], handle)
