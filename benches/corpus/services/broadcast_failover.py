"""Wrong: warehouses 0 and 1 each read their partition. After a retry, the copy for 1 goes to partition 2, which nobody reads."""
# Faults: error
from service import *

producer = Producer({**BROKERS, "enable.idempotence": True, "message.timeout.ms": 0})


def handle(_, order):
    partitions = [0, 1]
    if ship(order):
        print("BUG", flush=True)
        partitions = [0, 2]
    for partition in partitions:
        producer.produce("stock", json.dumps({"order": order["id"]}), partition=partition)
    producer.flush()


consume("billing", ["orders"], handle)
