"""Sends one record for each key and prints the partitions: produce.py ADDRESS TOPIC LIBRARY KEY..."""

import sys

address, topic, library, *keys = sys.argv[1:]

if library == "librdkafka":
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": address})
    sent = {}
    for key in keys:
        producer.produce(
            topic, key=key, value=b"", on_delivery=lambda e, m: sent.update({m.key().decode(): m.partition()})
        )
    producer.flush()
    print(*[sent[key] for key in keys])
else:
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=address)
    sent = [producer.send(topic, key=key.encode(), value=b"") for key in keys]
    print(*[one.get(300).partition for one in sent])
    producer.close()
