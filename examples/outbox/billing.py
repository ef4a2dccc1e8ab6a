"""Writes one invoice for each order, however often the order arrives."""
import json
import os

import psycopg
from confluent_kafka import Consumer

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "session.timeout.ms": 10000,
})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1.0)
    if record is None or record.error():
        continue
    order = json.loads(record.value())
    database.execute("insert into invoices values (%(id)s, %(amount)s) on conflict do nothing", order)
    consumer.commit(record, asynchronous=False)
