"""Takes orders over HTTP: stores each one together with its announcement, which relay.py sends."""
import json
import os

import psycopg
from flask import Flask, request

app = Flask(__name__)


@app.post("/orders")
def take_order():
    order = request.json
    with psycopg.connect(os.environ["DATABASE_URL"]) as database:
        stored = database.execute("insert into orders values (%(id)s, %(amount)s) on conflict do nothing", order)
        if stored.rowcount == 1:
            database.execute("insert into outbox (payload) values (%s)", [json.dumps(order)])
    return "", 202


app.run("0.0.0.0", 8000)
