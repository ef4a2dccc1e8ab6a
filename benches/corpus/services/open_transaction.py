"""Wrong: after an error, its transaction stays open until the next record commits it."""
# Faults: error
from service import *

producer = Producer({**BROKERS, "transactional.id": socket.gethostname(), "transaction.timeout.ms": 900_000})
producer.init_transactions()
is_open = False


def handle(_, order):
    global is_open
    if not is_open:
        producer.begin_transaction()
    producer.produce("invoices", json.dumps({"order": order["id"]}), order["id"])
    producer.flush()
    try:
        call("POST", "http://shipping/parcels", {"order": order["id"]})
    except OSError:
        ship(order)
        is_open = True
    else:
        producer.commit_transaction()
        is_open = False


consume("billing", ["orders"], handle)
