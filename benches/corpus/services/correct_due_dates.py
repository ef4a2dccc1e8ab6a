"""Correct: an invoice is dated today, is due in 30 days, and belongs to the period that ends with this month."""
# Faults: error
import calendar
from datetime import date, timedelta

from service import *


def handle(_, order):
    today = date.today()
    end = today.replace(day=calendar.monthrange(today.year, today.month)[1])
    invoice = {"amount": order["amount"], "issued": str(today), "due": str(today + timedelta(30)), "period_end": str(end)}
    retry(call, "PUT", "http://books/invoices/" + order["id"], invoice)
    retry(send, "invoices", order["id"], {"order": order["id"], **invoice})


consume("billing", ["orders"], handle)
