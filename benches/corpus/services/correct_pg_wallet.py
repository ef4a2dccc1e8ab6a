"""Correct: one transaction stores a payment once and adds it to its account, with the usual audit columns."""
# Faults: kill
# Packages: psycopg[binary]
import psycopg

from service import *

database = psycopg.connect("postgresql://app@db/app", autocommit=True)
with database.transaction():
    database.execute("select pg_advisory_xact_lock(1)")
    database.execute("create table if not exists payments (n bigserial primary key, order_id text unique, amount int, created_at timestamptz default now())")
    database.execute("create table if not exists wallets (account text primary key, balance int, created_at timestamptz default now(), updated_at timestamptz default now())")


def handle(_, order):
    with database.transaction():
        if database.execute("insert into payments (order_id, amount) values (%s, %s) on conflict do nothing", (order["id"], order["amount"])).rowcount:
            database.execute(
                "insert into wallets (account, balance) values (%s, %s) on conflict (account) do update set balance = wallets.balance + excluded.balance, updated_at = now()",
                (order["account"], order["amount"]))


consume("billing", ["orders"], handle)
