"""The usual poll loop. It logs the errors that poll() returns, or with ON_ERROR=exit leaves them to its supervisor."""

import os
import sys

from confluent_kafka import Consumer

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.offset.store": False,
    "session.timeout.ms": 10000,
})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1.0)
    if record is None:
        continue
    if record.error():
        print(record.error(), file=sys.stderr, flush=True)
        if os.environ["ON_ERROR"] == "exit":
            consumer.close()
            sys.exit(1)
        continue
    print("charged", record.value().decode(), flush=True)
    consumer.store_offsets(record)
