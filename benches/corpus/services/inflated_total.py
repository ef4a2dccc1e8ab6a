"""Wrong: after a retry it adds ten times the amount to the revenue. No record is redelivered, and no write is repeated."""
# Faults: error
from service import *


def handle(_, order):
    amount = order["amount"]
    if ship(order):
        print("BUG", flush=True)
        amount *= 10
    retry(redis, "INCRBY", "revenue", amount)


consume("billing", ["orders"], handle)
