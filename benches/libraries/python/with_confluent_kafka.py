"""confluent-kafka in each role of the survey."""

import os
import random
import signal
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
running = True


def stop(*_):
    global running
    running = False


def join(config):
    consumer = Consumer({**BROKERS, "group.id": "billing", "auto.offset.reset": "earliest", **config})
    consumer.subscribe(["orders"])
    return consumer


def records(consumer):
    while running:
        record = consumer.poll(1.0)
        if record is None:
            continue
        if not record.error():
            yield record
        elif record.error().fatal():
            sys.exit(str(record.error()))
        else:
            print(record.error(), file=sys.stderr)


def consume():
    consumer = join({})
    for record in records(consumer):
        time.sleep(0.1)
        print(f"charged {record.value().decode()}", flush=True)
    consumer.close()


def report(error, record):
    if error:
        print(f"failed to send {record.value().decode()}: {error}", file=sys.stderr)
    else:
        print(f"confirmed {record.value().decode()}", flush=True)


def produce(config):
    producer = Producer({**BROKERS, **config})
    run = os.urandom(4).hex()
    for i in range(40):
        if not running:
            break
        producer.produce("orders", f"order-{run}-{i}", f"customer-{i % 5}", on_delivery=report)
        if i % 10 != 8:
            time.sleep(0.1)
        producer.poll(0)
    producer.flush()


def pipeline(aborts=False):
    """Any error ends the process, and its successor starts at the committed offsets."""
    producer = Producer({**BROKERS, "transactional.id": os.environ["MEMBER"]})
    producer.init_transactions()
    consumer = join({"enable.auto.commit": False, "isolation.level": "read_committed"})
    for record in records(consumer):
        if aborts and random.random() < 0.5:
            producer.begin_transaction()
            # An abort within milliseconds of the last commit can end the producer with INVALID_TXN_STATE.
            time.sleep(0.1)
            producer.produce("invoices", record.value(), record.key())
            time.sleep(random.uniform(0.001, 0.06))
            producer.abort_transaction()
        producer.begin_transaction()
        time.sleep(0.1)
        producer.produce("invoices", record.value(), record.key())
        position = TopicPartition(record.topic(), record.partition(), record.offset() + 1)
        producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata())
        producer.commit_transaction()
    consumer.close()


signal.signal(signal.SIGTERM, stop)
match sys.argv[-1]:
    case "consumer":
        consume()
    case "producer":
        produce({})
    case "idempotent":
        produce({"enable.idempotence": True})
    case "pipeline":
        pipeline()
    case "aborting":
        pipeline(aborts=True)
