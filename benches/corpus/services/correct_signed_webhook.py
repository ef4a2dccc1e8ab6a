"""Correct: a signed webhook with a stable event id. Each attempt has a new timestamp and signature."""
# Faults: error
import hashlib
import hmac
import uuid
from datetime import datetime, timezone

from service import *


def deliver(event):
    body, now = json.dumps(event).encode(), str(int(time.time()))
    signature = hmac.new(b"secret", now.encode() + b"." + body, hashlib.sha256).hexdigest()
    headers = {"Content-Type": "application/json", "Webhook-Id": event["id"], "Webhook-Signature": f"t={now},v1={signature}"}
    urllib.request.urlopen(urllib.request.Request("http://partner/hooks", body, headers), timeout=10).read()


def handle(_, order):
    id = "evt_" + uuid.uuid5(uuid.NAMESPACE_URL, order["id"]).hex
    retry(deliver, {"id": id, "type": "order.paid", "created": datetime.now(timezone.utc).isoformat(), "data": order})


consume("billing", ["orders"], handle)
