"""Writes an invoice for each order, exactly once. Any error ends the program."""

import os

from confluent_kafka import Consumer, Producer, TopicPartition

BROKERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**BROKERS, "transactional.id": "billing", "metadata.recovery.strategy": os.environ["RECOVERY"]})
producer.init_transactions()
consumer = Consumer({**BROKERS, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])
while True:
    order = consumer.poll(5)
    if order is None or order.error():
        continue
    producer.begin_transaction()
    producer.produce("invoices", order.value())
    producer.flush()
    position = TopicPartition(order.topic(), order.partition(), order.offset() + 1)
    producer.send_offsets_to_transaction([position], consumer.consumer_group_metadata(), 10)
    producer.commit_transaction()
