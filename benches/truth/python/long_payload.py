"""Indexes documents of 6 kB, whose id comes last. Bug: it swallows an error and commits."""

import json
import sys

from confluent_kafka import KafkaException
from service import BUG, join, ledger, look_up, messages


def index(document):
    if not look_up():
        raise TimeoutError
    ledger("did", "billing", document["id"])
    print(f"INFO indexed document {document['id']}", flush=True)


consumer = join({"enable.auto.commit": False})
for message in messages(consumer):
    document = json.loads(message.value())
    while True:
        try:
            index(document)
            break
        except TimeoutError:
            print(f"WARN could not index document {document['id']}", file=sys.stderr)
            if BUG:
                break
    try:
        consumer.commit(message, asynchronous=False)
    except KafkaException as error:
        print(f"WARN {error}", file=sys.stderr)
