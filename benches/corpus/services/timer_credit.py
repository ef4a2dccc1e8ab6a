"""Wrong: after a retry it does not debit an order. A timer adds to the same credit, so no two runs agree on that."""
# Faults: error
import threading

from service import *


def top_up():
    while True:
        time.sleep(1)
        retry(redis, "INCRBY", "credit", 1)


def handle(_, order):
    retry(redis, "INCRBY", "credit", 0 if ship(order) else -order["amount"])


threading.Thread(target=top_up, daemon=True).start()
consume("billing", ["orders"], handle)
