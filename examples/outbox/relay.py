"""Sends the rows of the outbox to Kafka, and deletes them once the brokers have acknowledged them."""
import json
import os
import time

import psycopg
from confluent_kafka import KafkaException, Producer

database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})


def check(error, _record):
    if error:
        raise KafkaException(error)


while True:
    rows = database.execute("select position, payload from outbox order by position limit 100").fetchall()
    for _, order in rows:
        producer.produce("orders", json.dumps(order), key=order["id"], on_delivery=check)
    producer.flush()
    if rows:
        database.execute("delete from outbox where position = any(%s)", [[position for position, _ in rows]])
    else:
        time.sleep(1)
