"""Takes orders over HTTP: stores each one, and announces it in Kafka."""
import json
import os

import psycopg
from confluent_kafka import Producer
from flask import Flask, request

app = Flask(__name__)
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})


@app.post("/orders")
def take_order():
    order = request.json
    with psycopg.connect(os.environ["DATABASE_URL"]) as database:
        stored = database.execute("insert into orders values (%(id)s, %(amount)s) on conflict do nothing", order)
    if stored.rowcount == 1:
        producer.produce("orders", json.dumps(order), key=order["id"])
        producer.flush()
    return "", 202


app.run("0.0.0.0", 8000)
