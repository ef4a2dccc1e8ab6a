"""Wrong: a record that cannot be parsed is charged the largest possible amount."""
# Faults: malformed
from service import *


def handle(record):
    try:
        amount = json.loads(record.value())["amount"]
    except (TypeError, ValueError):
        print("BUG", flush=True)
        amount = 2**31 - 1
    retry(call, "POST", "http://pay/charges", {"order": record.key().decode(), "amount": amount})


consumer = Consumer({**BROKERS, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record is None or record.error():
        continue
    handle(record)
    try:
        consumer.commit(record, asynchronous=False)
    except KafkaException as error:
        print(error)
