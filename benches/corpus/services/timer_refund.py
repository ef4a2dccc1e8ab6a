"""Wrong: it books a failed attempt as a refund, although the retry succeeds. Only a timer sends the refunds, which are usually 0."""
# Faults: error
import threading

from service import *

refunds = []


def settle():
    while True:
        time.sleep(5)
        retry(call, "POST", "http://bank/settlements", {"refund": refunds.pop() if refunds else 0})


def handle(_, order):
    if ship(order):
        refunds.append(order["amount"])


threading.Thread(target=settle, daemon=True).start()
consume("billing", ["orders"], handle)
