"""Writes an invoice for each order. After an error it exits, and relies on being restarted."""
import json
import os

import psycopg
from confluent_kafka import Consumer

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
consumer = Consumer({
    "bootstrap.servers": os.environ["BROKERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
})
consumer.subscribe(["orders"])
try:
    while True:
        record = consumer.poll(1.0)
        if record is None or record.error():
            continue
        order = json.loads(record.value())
        database.execute("insert into invoices (order_id, amount) values (%(id)s, %(amount)s)", order)
finally:
    consumer.close()
