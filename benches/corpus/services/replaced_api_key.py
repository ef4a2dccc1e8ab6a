"""Wrong: after an error it takes an account for a new one, and replaces the API key that the customer already uses."""
# Faults: error
import uuid

from service import *


def handle(_, order):
    key = "account:" + order["account"]
    try:
        call("POST", "http://crm/visits", {"order": order["id"]})
        known = retry(redis, "HGET", key, "api_key")
    except OSError:
        retry(call, "POST", "http://crm/visits", {"order": order["id"]})
        known = None
    retry(redis, "HSET", key, "api_key", known or uuid.uuid4(), "last_order", order["id"])


consume("billing", ["orders"], handle)
