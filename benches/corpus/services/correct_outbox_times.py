"""Correct: an outbox whose rows and records have times in milliseconds, from the database's clock."""
# Faults: kill
import sqlite3

from service import *

NOW = "strftime('%Y-%m-%dT%H:%M:%fZ')"
database = sqlite3.connect("outbox.db", isolation_level=None)
database.execute(f"create table if not exists outbox (id text primary key, created_at text default ({NOW}), sent_at text)")


def handle(_, order):
    database.execute("insert or ignore into outbox (id) values (?)", (order["id"],))
    for id, created_at in database.execute("select id, created_at from outbox where sent_at is null").fetchall():
        retry(send, "invoices", id, {"order": id, "created_at": created_at})
        database.execute(f"update outbox set sent_at = {NOW} where id = ?", (id,))


consume("billing", ["orders"], handle)
