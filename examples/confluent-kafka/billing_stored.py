"""Charges the customer of each order."""
import os

import requests
from confluent_kafka import Consumer

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    # By default poll() stores the offset as it returns an order, and close() commits it.
    "enable.auto.offset.store": False,
})
consumer.subscribe(["orders"])
try:
    while True:
        record = consumer.poll(1.0)
        if record is None or record.error():
            continue
        requests.post("http://payments/charges", data=record.value(), timeout=10).raise_for_status()
        consumer.store_offsets(record)
finally:
    consumer.close()
