"""Wrong: after a retry it does not clear the Idempotency-Key, so the next order reuses it and the provider would drop that charge."""
# Faults: error
import uuid

from service import *

key = None


def charge(order):
    body = json.dumps({"order": order["id"], "amount": order["amount"]}).encode()
    headers = {"Content-Type": "application/json", "Idempotency-Key": key}
    urllib.request.urlopen(urllib.request.Request("http://pay/charges", body, headers), timeout=10).read()


def handle(_, order):
    global key
    key = key or str(uuid.uuid4())
    try:
        charge(order)
        key = None
    except OSError:
        retry(charge, order)


consume("billing", ["orders"], handle)
