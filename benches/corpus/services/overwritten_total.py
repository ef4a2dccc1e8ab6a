"""Wrong: for a redelivered order it publishes far too many orders. The next order corrects that, since it counts them anew."""
# Faults: kill
from service import *


def handle(_, order):
    is_new = retry(redis, "SADD", "orders", order["id"]) == "1"
    count = int(retry(redis, "SCARD", "orders"))
    retry(call, "PUT", "http://reports/orders", {"count": count if is_new or FIXED else count * 100})


consume("billing", ["orders"], handle)
