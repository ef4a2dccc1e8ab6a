"""kafka-python in each role of the survey."""

import os
import random
import signal
import sys
import time

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
running = True


def stop(*_):
    global running
    running = False


def join(**config):
    # The timeout only ends an idle iteration, so that the program notices SIGTERM.
    return KafkaConsumer("orders", bootstrap_servers=BROKERS, group_id="billing", auto_offset_reset="earliest",
                         consumer_timeout_ms=5000, **config)


def records(consumer):
    while running:
        if record := next(consumer, None):
            yield record


def consume():
    with join() as consumer:
        for record in records(consumer):
            time.sleep(0.1)
            print(f"charged {record.value.decode()}", flush=True)


def produce():
    producer = KafkaProducer(bootstrap_servers=BROKERS)
    run = os.urandom(4).hex()
    for i in range(40):
        if not running:
            break
        value = f"order-{run}-{i}"
        future = producer.send("orders", value.encode(), f"customer-{i % 5}".encode())
        future.add_callback(lambda value, _: os.write(1, f"confirmed {value}\n".encode()), value)
        future.add_errback(lambda value, error: print(f"failed to send {value}: {error!r}", file=sys.stderr), value)
        if i % 10 != 8:
            time.sleep(0.1)
    producer.close()


def pipeline(aborts=False):
    """Any error ends the process, and its successor starts at the committed offsets."""
    producer = KafkaProducer(bootstrap_servers=BROKERS, transactional_id=os.environ["MEMBER"])
    producer.init_transactions()
    with join(enable_auto_commit=False, isolation_level="read_committed") as consumer:
        for record in records(consumer):
            if aborts and random.random() < 0.5:
                producer.begin_transaction()
                producer.send("invoices", record.value, record.key)
                time.sleep(random.uniform(0.001, 0.06))
                producer.abort_transaction()
            producer.begin_transaction()
            time.sleep(0.1)
            producer.send("invoices", record.value, record.key)
            offsets = {TopicPartition(record.topic, record.partition): OffsetAndMetadata(record.offset + 1, "", -1)}
            producer.send_offsets_to_transaction(offsets, consumer.group_metadata())
            producer.commit_transaction()
    producer.close()


signal.signal(signal.SIGTERM, stop)
{"consumer": consume, "producer": produce, "pipeline": pipeline, "aborting": lambda: pipeline(aborts=True)}[sys.argv[-1]]()
