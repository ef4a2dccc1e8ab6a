"""Writes an invoice for each order in a transaction. Bug: it does not rewind after an abort."""

import json
import os
import signal

from confluent_kafka import Producer, TopicPartition
from service import BROKERS, BUG, join, look_up, messages

# After a re-bootstrap, librdkafka 2.16 may wait for ever for its discarded handle of the group's coordinator.
producer = Producer({**BROKERS, "transactional.id": os.environ["MEMBER"], "transaction.timeout.ms": 10000,
                     "metadata.recovery.strategy": "none"})
producer.init_transactions()
consumer = join({"enable.auto.commit": False})
for message in messages(consumer):
    order = json.loads(message.value())
    producer.begin_transaction()
    producer.produce("invoices", json.dumps({"order": order["id"], "total": order["amount"]}), message.key())
    producer.flush()
    if not look_up():
        producer.abort_transaction()
        if not BUG:
            consumer.seek(TopicPartition(message.topic(), message.partition(), message.offset()))
        continue
    position = TopicPartition(message.topic(), message.partition(), message.offset() + 1)
    # The call hangs if its cached coordinator has left the cluster, and ignores its timeout (librdkafka issues 5511 and 5456).
    # So the process exits once the transaction has timed out.
    signal.alarm(10)
    producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata())
    signal.alarm(0)
    producer.commit_transaction()
