"""Wrong: after a retry it "resynchronises" by replacing the whole ledger with its buffer, which is empty by then."""
# Faults: error
from service import *


def handle(_, order):
    retry(call, "POST", "http://books/entries?mode=append", [{"order": order["id"], "amount": order["amount"]}])
    if ship(order):
        print("BUG", flush=True)
        retry(call, "POST", "http://books/entries?mode=replace", [])


consume("billing", ["orders"], handle)
