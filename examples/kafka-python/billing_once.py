"""Charges the customer of each order, once."""
import os

import requests
from kafka import KafkaConsumer

consumer = KafkaConsumer(
    "orders",
    bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    group_id="billing",
    auto_offset_reset="earliest",
    enable_auto_commit=False,
    session_timeout_ms=6000,
    heartbeat_interval_ms=2000,
)
for record in consumer:
    order = record.value.decode()
    # A crash causes redelivery. The record's position in the log is the key by which the service deduplicates.
    key = f"{record.topic}-{record.partition}@{record.offset}"
    headers = {"Idempotency-Key": key}
    requests.post("http://payments/charges", json={"order": order}, headers=headers, timeout=10).raise_for_status()
    consumer.commit()
