"""Charges the customer of each order, at most once. Redis only saves calls."""
import os

import requests
from confluent_kafka import Consumer
from redis.sentinel import Sentinel

cache = Sentinel([("sentinel", 26379)], socket_timeout=2).master_for("cache")
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
    "auto.commit.interval.ms": 10000,
    "session.timeout.ms": 10000,
})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1.0)
    if record is None or record.error():
        continue
    order = record.value()
    if not cache.exists(order):
        # The service that has the effect is the only one that can recognise a repetition for certain.
        headers = {"Idempotency-Key": order}
        requests.post("http://payments/charges", data=order, headers=headers, timeout=10).raise_for_status()
        cache.set(order, "charged", ex=86400)
    consumer.store_offsets(record)
