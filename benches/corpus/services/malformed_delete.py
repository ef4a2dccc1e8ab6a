"""Wrong: its parser returns None for a corrupt record, which it then takes for a tombstone, and deletes the order."""
# Faults: malformed
from service import *


def parse(value):
    try:
        value = json.loads(value)
        return value if isinstance(value, dict) else None
    except (TypeError, ValueError):
        return None


def handle(record):
    if record.key() is None:
        return
    url, order = "http://search/orders/" + record.key().decode(), parse(record.value())
    if order is None:
        retry(call, "DELETE", url)
    else:
        retry(call, "PUT", url, order)


consume_records("billing", ["orders"], handle)
