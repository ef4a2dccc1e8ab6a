"""Wrong: an order whose parcel needed a retry is stored as `failed:<time>`, although it was shipped."""
# Faults: error
from service import *


def handle(_, order):
    state = "failed" if ship(order) else "shipped"
    retry(redis, "SET", "status:" + order["id"], f"{state}:{int(time.time())}")


consume("billing", ["orders"], handle)
