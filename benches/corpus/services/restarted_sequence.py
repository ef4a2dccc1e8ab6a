"""Wrong: the invoice numbers begin at 1 again after each start, so two orders get the same one."""
# Faults: kill
import itertools

from service import *

numbers = itertools.count(1)


def handle(_, order):
    retry(call, "POST", "http://books/invoices", {"order": order["id"], "number": f"INV-{next(numbers):05}"})


consume("billing", ["orders"], handle)
