"""Wrong: after a retry it does not debit an order. A timer adds to the same quota, and keeps a time in another row of that column."""
# Faults: error
import sqlite3
import threading

from service import *

database, lock = sqlite3.connect("counters.db", isolation_level=None, check_same_thread=False), threading.Lock()
database.execute("create table if not exists counters (name text primary key, value integer)")


def write(name, value, update="value + excluded.value"):
    with lock:
        database.execute(f"insert into counters values (?, ?) on conflict do update set value = {update}", (name, value))


def top_up():
    while True:
        time.sleep(5)
        write("quota", 100)
        write("seen", int(time.time()), "excluded.value")


def handle(_, order):
    write("quota", 0 if ship(order) else -7)
    write("orders", 1)


threading.Thread(target=top_up, daemon=True).start()
consume("billing", ["orders"], handle)
