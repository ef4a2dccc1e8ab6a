"""Wrong: an order whose parcel needed a retry is booked with the reference of the order before."""
import uuid

from service import *

reference = None


def handle(_, order):
    global reference
    if not ship(order) or reference is None:
        reference = str(uuid.uuid4())
    retry(call, "POST", "http://books/entries", {"order": order["id"], "reference": reference})


consume("billing", ["orders"], handle)
