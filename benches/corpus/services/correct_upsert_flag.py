"""Correct: it inserts an invoice once, and announces it at least once. The event says whether this delivery has created the row."""
# Faults: kill,duplicate
import sqlite3

from service import *

database = sqlite3.connect("billing.db")
database.execute("create table if not exists invoices (id text primary key, amount integer)")


def handle(_, order):
    with database:
        is_new = database.execute("insert or ignore into invoices values (?, ?)", (order["id"], order["amount"])).rowcount == 1
    retry(send, "invoices", order["id"], {"order": order["id"], "amount": order["amount"], "replayed": not is_new})


consume("billing", ["orders"], handle)
