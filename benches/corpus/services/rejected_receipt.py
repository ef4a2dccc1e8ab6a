"""Wrong: an order whose receipt is rejected is left out of the revenue."""
# Faults: reject
from service import *


def handle(_, order):
    if is_accepted("http://mailer/receipts", {"order": order["id"]}):
        retry(redis, "INCRBY", "revenue", order["amount"])


consume("billing", ["orders"], handle)
