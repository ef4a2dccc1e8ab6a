"""Wrong: after a retry it backdates the event, but in seconds. The record is from 1970, so windows and retention drop it."""
# Faults: error
from service import *

producer = Producer({**BROKERS, "enable.idempotence": True})


def publish(order, **options):
    errors = []
    producer.produce("shipments", json.dumps({"order": order["id"]}), order["id"], on_delivery=lambda error, _: errors.append(error), **options)
    producer.flush()
    if errors != [None]:
        raise OSError(errors)


def handle(_, order):
    started = int(time.time())
    options = {"timestamp": started} if ship(order) else {}
    retry(lambda: publish(order, **options))


consume("billing", ["orders"], handle)
