"""Wrong: if shipping needs a retry, it leaves its lock in the table in which a timer renews a lease."""
import sqlite3
import threading

from service import *

db, guard = sqlite3.connect("app.db", isolation_level=None, check_same_thread=False), threading.Lock()
db.execute("create table if not exists locks (name text primary key, at int)")


def lock(name):
    with guard:
        db.execute("insert into locks values (?, ?) on conflict do update set at = excluded.at", (name, int(time.time())))


def renew():
    while True:
        lock("leader")
        time.sleep(20)


def handle(_, order):
    lock(order["id"])
    if not ship(order):
        with guard:
            db.execute("delete from locks where name = ?", (order["id"],))


threading.Thread(target=renew, daemon=True).start()
consume("billing", ["orders"], handle)
