"""Correct: it reserves credit, and charges. If the charge is declined, it releases the credit and writes a dead letter."""
# Faults: reject
from service import *


def handle(_, order):
    retry(redis, "INCRBY", "reserved", order["amount"])
    if not is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]}):
        retry(redis, "DECRBY", "reserved", order["amount"])
        retry(send, "orders-dlq", order["id"], order)


consume("billing", ["orders"], handle)
