"""Wrong: it books a payment before its transaction commits. After an abort, the books refer to a payment that never existed."""
# Faults: error
import uuid

from service import *

producer = Producer({**BROKERS, "transactional.id": "billing-" + socket.gethostname()})
producer.init_transactions()


def handle(_, order):
    while True:
        payment = {"order": order["id"], "payment": str(uuid.uuid4())}
        producer.begin_transaction()
        producer.produce("payments", json.dumps(payment), order["id"])
        producer.flush()
        retry(call, "POST", "http://books/entries", payment)
        try:
            call("POST", "http://shipping/parcels", {"order": order["id"]})
            return producer.commit_transaction()
        except OSError:
            print("BUG", flush=True)
            producer.abort_transaction()
            time.sleep(1)


consume("billing", ["orders"], handle)
