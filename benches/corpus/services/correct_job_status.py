"""Correct: a job's status is `running` and then `done`. While a call is retried, it says `retrying`."""
# Faults: error,kill
from service import *


def handle(_, order):
    status = lambda state: retry(call, "PUT", "http://jobs/status/" + order["id"], {"state": state, "worker": socket.gethostname()})
    status("running")
    while True:
        try:
            call("PUT", "http://books/invoices/" + order["id"], {"amount": order["amount"]})
            return status("done")
        except OSError:
            status("retrying")
            time.sleep(1)


consume("billing", ["orders"], handle)
