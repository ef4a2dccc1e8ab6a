"""What the three programs share: the database, and an at-least-once consumer."""
import json
import os

import psycopg
from confluent_kafka import Consumer

FIX = os.environ.get("FIX") == "yes"
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


def consume(group, **handlers):
    """Gives each record to the handler of its topic, in one database transaction, and then commits its offset."""
    consumer = Consumer({
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 10000,
    })
    consumer.subscribe(list(handlers))
    while True:
        record = consumer.poll(1.0)
        if record is None or record.error():
            continue
        with database.transaction():
            handlers[record.topic()](json.loads(record.value()))
        consumer.commit(record, asynchronous=False)
