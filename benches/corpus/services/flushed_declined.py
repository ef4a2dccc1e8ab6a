"""Wrong: a timer flushes the revenue, which includes an order whose charge is declined."""
# Faults: reject
import queue
import threading

from service import *

amounts = queue.Queue()


def flush():
    while True:
        time.sleep(10)
        if not amounts.empty():
            retry(redis, "INCRBY", "revenue", sum(amounts.get() for _ in range(amounts.qsize())))


def handle(_, order):
    if not is_accepted("http://pay/charges", {"order": order["id"], "amount": order["amount"]}):
        retry(send, "orders-dlq", order["id"], order)
    amounts.put(order["amount"])


threading.Thread(target=flush, daemon=True).start()
consume("billing", ["orders"], handle)
