"""Copies orders to PostgreSQL. It inserts each order as it arrives, and commits the transaction after
five orders or two seconds. Offsets are stored only after that commit.

The bug: after a connection error it reconnects, and repeats only the statement that failed. The
earlier inserts of the open transaction were rolled back, but their offsets are committed.
"""

import json
import time

import psycopg

from common import BUG, Orders, connect_to_postgres, log

db = connect_to_postgres()
batch = []  # the messages of the open transaction


def insert(message):
    order = json.loads(message.value())
    db.execute("insert into orders values (%s, %s) on conflict do nothing", [order["id"], order["amount"]])


def with_reconnect(operation):
    global db
    rolled_back = []
    while True:
        try:
            for message in rolled_back:
                insert(message)
            return operation()
        except (psycopg.OperationalError, psycopg.errors.IdleInTransactionSessionTimeout) as error:
            log(error)
            db.close()
            time.sleep(1)
            db = connect_to_postgres()
            if not BUG:
                rolled_back = batch


orders = Orders()
while True:
    if (message := orders.poll()) is not None:
        if not batch:
            deadline = time.monotonic() + 2
        with_reconnect(lambda: insert(message))
        batch.append(message)
    if batch and (len(batch) >= 5 or time.monotonic() >= deadline):
        with_reconnect(lambda: db.commit())
        for stored in batch:
            orders.done(stored)
        batch.clear()
