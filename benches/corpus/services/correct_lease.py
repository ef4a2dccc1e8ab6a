"""Correct: beside its revenue, it counts how often a timer has renewed a lease, and reports its uptime."""
# Faults: error
import threading

from service import *


def renew():
    started = time.monotonic()
    while True:
        time.sleep(5)
        retry(redis, "INCRBY", "counter:lease", 1)
        retry(call, "POST", "http://registry/renewals", {"uptime": time.monotonic() - started})


def handle(_, order):
    ship(order)
    retry(redis, "INCRBY", "counter:revenue", order["amount"])


threading.Thread(target=renew, daemon=True).start()
consume("billing", ["orders"], handle)
