"""Wrong: if a parcel needed a retry, the account gets the licence key of the order before."""
import uuid

from service import *

key = None


def handle(_, order):
    global key
    if not ship(order) or key is None:
        key = str(uuid.uuid4())
    retry(redis, "HSET", "account:" + order["account"], "licence", key, "order", order["id"])


consume("billing", ["orders"], handle)
