"""Charges JSON orders with numeric ids. Bug: auto-commit covers the orders that wait for a worker."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from confluent_kafka import KafkaException
from service import BUG, join, ledger, messages, work


def charge(order):
    work()
    ledger("did", "billing", order["id"])
    os.write(1, f"charged {order['id']}\n".encode())


consumer = join({"auto.commit.interval.ms": 300, "enable.auto.offset.store": BUG})
pool = ThreadPoolExecutor(2)
for message in messages(consumer):
    charged = pool.submit(charge, json.loads(message.value()))
    if not BUG:
        charged.result()
        with suppress(KafkaException):  # the partition was revoked
            consumer.store_offsets(message)
