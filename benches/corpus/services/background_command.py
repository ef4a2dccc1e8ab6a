"""Wrong: after a retry it tells the warehouse to cancel all orders, through the endpoint that also gets its heartbeats."""
# Faults: error
import threading

from service import *


def beat():
    while True:
        retry(call, "POST", "http://warehouse/commands", {"command": "ping"})
        time.sleep(10)


def handle(_, order):
    retry(call, "POST", "http://warehouse/commands", {"command": "pick", "order": order["id"]})
    if ship(order):
        print("BUG", flush=True)
        retry(call, "POST", "http://warehouse/commands", {"command": "cancel", "order": "all"})


threading.Thread(target=beat, daemon=True).start()
consume("billing", ["orders"], handle)
