"""Wrong: after an error, only the next record relays its outbox."""
# Faults: error
import sqlite3

from service import *

db = sqlite3.connect("app.db", isolation_level=None)
db.execute("create table if not exists outbox (id text primary key, sent int)")


def handle(_, order):
    db.execute("insert or ignore into outbox values (?, 0)", (order["id"],))
    try:
        for (id,) in db.execute("select id from outbox where not sent").fetchall():
            call("POST", "http://shipping/parcels", {"order": id})
            db.execute("update outbox set sent = 1 where id = ?", (id,))
    except OSError as error:
        print(error)


consume("billing", ["orders"], handle)
