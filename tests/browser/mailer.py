"""Drops a mail that fails, and sends one twice if it is killed. Its log is hostile to a web page."""
import os
from urllib.error import HTTPError
from urllib.request import urlopen

from confluent_kafka import Consumer

consumer = Consumer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "mailer",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "session.timeout.ms": 6000,
})
consumer.subscribe(["signups"])
while True:
    record = consumer.poll(1.0)
    if record is None or record.error():
        continue
    try:
        urlopen("http://mail/send", record.value(), timeout=10)
    except HTTPError:
        print("\x1b[31mdropped\x1b[0m </script><!--<img src=x onerror=alert(1)>", flush=True)
    consumer.commit(record, asynchronous=False)
