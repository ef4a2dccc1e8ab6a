"""Correct: it posts what each poll returns as one batch with a count and a control total, and commits afterwards."""
# Faults: error,kill
from service import *

consumer = Consumer({**BROKERS, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])
while True:
    orders = [json.loads(record.value()) for record in consumer.consume(20, 0.05) if not record.error()]
    if orders:
        entries = [{"order": order["id"], "amount": order["amount"]} for order in orders]
        retry(call, "POST", "http://books/batches", {"count": len(entries), "total": sum(entry["amount"] for entry in entries), "entries": entries})
        try:
            consumer.commit(asynchronous=False)
        except KafkaException as error:
            print(error)
