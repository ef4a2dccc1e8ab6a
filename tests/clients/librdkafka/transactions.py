"""Transactions with librdkafka: commit, abort, offsets, fencing, and what each isolation level reads."""
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

bootstrap = sys.argv[1]
PLACE = TopicPartition("txn-in", 0)


def transactional():
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "forwarder", "linger.ms": 0})
    producer.init_transactions(20)
    return producer


def member(group, **config):
    config = {"auto.offset.reset": "earliest", "enable.auto.commit": False} | config
    return Consumer({"bootstrap.servers": bootstrap, "group.id": group} | config)


def take(consumer, count):
    values = []
    while len(values) < count:
        message = consumer.poll(0.2)
        if message is None:
            continue
        if message.error():
            raise KafkaException(message.error())
        values.append(message.value().decode())
    return values


def forward(producer, values, upto):
    """Writes the values and the group's offset in one transaction, which stays open."""
    producer.begin_transaction()
    for value in values:
        producer.produce("txn-out", value)
    producer.flush(300)  # An abort would drop what is not sent yet.
    offsets = [TopicPartition("txn-in", 0, upto)]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), 20)


def committed():
    return consumer.committed([PLACE], timeout=300)[0].offset


admin = AdminClient({"bootstrap.servers": bootstrap})
for created in admin.create_topics([NewTopic("txn-in", 1, 1), NewTopic("txn-out", 1, 1)]).values():
    created.result()
source = Producer({"bootstrap.servers": bootstrap})
for n in range(10):
    source.produce("txn-in", str(n))
source.flush(300)

consumer = member("forwarders")
consumer.subscribe(["txn-in"])
producer = transactional()
forward(producer, take(consumer, 4), 4)
producer.commit_transaction(20)
print("after a commit:", committed())
forward(producer, take(consumer, 3), 7)
producer.abort_transaction(20)
print("after an abort:", committed())

forward(producer, ["fenced"], 8)
successor = transactional()
try:
    producer.commit_transaction(20)
except KafkaException as error:
    print("the first producer commits:", error.args[0].name(), "fatal:", error.args[0].fatal())
print("after fencing:", committed())
forward(successor, ["last"], 10)
successor.commit_transaction(20)
print("after the successor's commit:", committed())
consumer.close()

for level, count in [("read_committed", 5), ("read_uncommitted", 9)]:
    reader = member("readers", **{"isolation.level": level})
    reader.assign([TopicPartition("txn-out", 0, 0)])
    print(f"{level}:", *take(reader, count))
    reader.close()
