"""Correct: a bad record need not be UTF-8, so its dead letter has it in Base64."""
# Faults: malformed
import base64

from service import *


def handle(record):
    try:
        order = json.loads(record.value())
    except (TypeError, ValueError) as error:
        letter = {"partition": record.partition(), "offset": record.offset(), "error": str(error), "data": base64.b64encode(record.value() or b"").decode()}
        return retry(send, "orders-dlq", record.key(), letter)
    retry(call, "POST", "http://pay/charges", {"order": order["id"], "amount": order["amount"]})


consume_records("billing", ["orders"], handle)
