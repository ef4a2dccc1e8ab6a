"""Wrong: an order whose charge is declined gets a dead letter, and for want of a return it is shipped unpaid too."""
# Faults: reject
from service import *


def post(url, body):
    try:
        call("POST", url, body)
    except urllib.error.HTTPError as error:
        if error.code != 422:
            raise
        return False
    return True


def handle(_, order):
    if not retry(post, "http://pay/charges", {"order": order["id"], "amount": order["amount"]}):
        retry(send, "orders-dlq", order["id"], order)
        print("BUG", flush=True)
    if not retry(post, "http://shipping/parcels", {"order": order["id"]}):
        retry(send, "orders-dlq", order["id"], order)


consume("billing", ["orders"], handle)
