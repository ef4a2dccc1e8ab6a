"""Wrong: a record that cannot be parsed is charged the largest possible amount."""
# Faults: malformed
from service import *


def handle(record):
    try:
        amount = json.loads(record.value())["amount"]
    except (TypeError, ValueError):
        print("BUG", flush=True)
        amount = 2**31 - 1
    retry(call, "POST", "http://pay/charges", {"order": record.key().decode(), "amount": amount})


consume_records("billing", ["orders"], handle)
