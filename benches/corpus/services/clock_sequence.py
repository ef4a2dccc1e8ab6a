"""Wrong: the invoice numbers count up from the time of the start, so two members use the same ones."""
import itertools

from service import *

numbers = itertools.count(int(time.time()))


def handle(_, order):
    retry(call, "POST", "http://books/invoices", {"order": order["id"], "number": next(numbers)})


consume("billing", ["orders"], handle)
