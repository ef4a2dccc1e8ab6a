"""kafka-python 3.0.13: a consumer with short polls receives nothing. The control polls for five seconds."""
import sys, time, uuid
from kafka import KafkaConsumer, KafkaProducer

name, received = str(uuid.uuid4()), 0
KafkaProducer().send(name, b"order").get(30)
consumer = KafkaConsumer(name, group_id=name, auto_offset_reset="earliest")
for _ in range(12):
    received += len(consumer.poll(timeout_ms=5000 if "control" in sys.argv else 5))
    time.sleep(5)
print(f"received {received} of 1")
