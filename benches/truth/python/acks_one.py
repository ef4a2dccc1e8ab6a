"""Sends 60 orders. Bug: acks=1, so a leader acknowledges records that no follower has."""

import json
import time

from confluent_kafka import Producer
from service import BROKERS, BUG, ledger


def delivered(error, message):
    if error is None:
        ledger("acked", json.loads(message.value())["id"])


producer = Producer({**BROKERS, **({"acks": 1} if BUG else {"enable.idempotence": True})})
for n in range(60):
    key = f"customer-{n % 5}"
    ledger("sent", n, key)
    producer.produce("orders", json.dumps({"id": n, "amount": 25}), key, on_delivery=delivered)
    time.sleep(0.2)
    producer.poll(0)
producer.flush()
