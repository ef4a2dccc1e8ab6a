"""Writes five transfers, each as a debit and a credit in one transaction. Any error ends the program."""

import os
import time

from kafka import KafkaProducer

producer = KafkaProducer(bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), transactional_id="bank")
producer.init_transactions()
for i in range(5):
    producer.begin_transaction()
    producer.send("ledger", f"debit-{i}".encode())
    time.sleep(1)
    producer.send("ledger", f"credit-{i}".encode())
    producer.commit_transaction()
    print(f"committed debit-{i}\ncommitted credit-{i}", flush=True)
producer.close()
