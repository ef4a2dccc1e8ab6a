"""Wrong: after a retry it adds an amount twice to a binary ledger. Only the number of each customer's order reaches another output."""
# Faults: error
import pickle

from service import *

ledger = pickle.load(open("ledger.bin", "rb")) if os.path.exists("ledger.bin") else {}


def handle(_, order):
    count, balance = ledger.get(order["customer"], (0, 0))
    ledger[order["customer"]] = count + 1, balance + order["amount"] * (2 if ship(order) else 1)
    retry(send, "receipts", order["customer"], {"order": order["id"], "nth": count + 1})
    with open("ledger.bin", "wb") as file:
        pickle.dump(ledger, file)


consume("billing", ["orders"], handle)
