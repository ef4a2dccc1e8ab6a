"""Wrong: the handler of a parse error still has the previous order, and refunds that good one."""
# Faults: malformed
from service import *

order = None


def handle(record):
    global order
    try:
        order = json.loads(record.value())
    except (TypeError, ValueError):
        if order:
            print("BUG", flush=True)
            retry(call, "POST", "http://pay/refunds", {"order": order["id"], "amount": order["amount"], "reason": "malformed order"})
        return
    retry(call, "POST", "http://pay/charges", {"order": order["id"], "amount": order["amount"]})


consume_records("billing", ["orders"], handle)
