"""Wrong: if shipping needs a retry, it leaves its claim in the table that also has the results."""
import sqlite3

from service import *

db = sqlite3.connect("app.db", isolation_level=None)
db.execute("create table if not exists marks (id text, kind text, primary key (id, kind))")


def handle(_, order):
    db.execute("insert or ignore into marks values (?, 'locked')", (order["id"],))
    has_retried = ship(order)
    db.execute("insert or ignore into marks values (?, 'shipped')", (order["id"],))
    if not has_retried:
        db.execute("delete from marks where id = ? and kind = 'locked'", (order["id"],))


consume("billing", ["orders"], handle)
