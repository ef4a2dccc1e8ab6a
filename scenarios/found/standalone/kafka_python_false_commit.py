"""kafka-python 3.0.13: the commit of a transaction that has timed out succeeds. The control stays within the timeout."""
import sys, time, uuid
from kafka import KafkaConsumer, KafkaProducer

name = str(uuid.uuid4())
producer = KafkaProducer(transactional_id=name, transaction_timeout_ms=60_000 if "control" in sys.argv else 5000)
producer.init_transactions()
producer.begin_transaction()
producer.send(name, b"debit").get(30)
time.sleep(20)  # The coordinator looks for expired transactions every 10 s.
producer.send(name, b"credit")
producer.commit_transaction()
records = KafkaConsumer(name, isolation_level="read_committed", auto_offset_reset="earliest", consumer_timeout_ms=10_000)
print("committed", [record.value.decode() for record in records])
