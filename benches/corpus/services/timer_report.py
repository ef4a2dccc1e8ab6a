"""Wrong: after a retry it leaves an order out of the revenue, which only a timer reports, together with that of another region."""
# Faults: error
import threading

from service import *

revenue = {"east": 0, "west": 0}


def report():
    while True:
        time.sleep(5)
        for region, amount in revenue.items():
            retry(call, "POST", "http://finance/revenue", {"region": region, "amount": amount})


def handle(_, order):
    revenue["east"] += 0 if ship(order) else order["amount"]


threading.Thread(target=report, daemon=True).start()
consume("billing", ["orders"], handle)
