"""Wrong: it does not release the lock of a record that it cannot process."""
# Faults: unusual
import sqlite3

from service import *

db = sqlite3.connect("app.db", isolation_level=None)
db.execute("create table if not exists locks (id text primary key)")


def handle(_, order):
    db.execute("insert or ignore into locks values (?)", (order["id"],))
    if isinstance(order.get("amount"), int):
        ship(order)
        db.execute("delete from locks where id = ?", (order["id"],))


consume("billing", ["orders"], handle)
