"""Writes the total of an account after each payment."""
from collections import Counter

from service import FIX, consume, database

totals = Counter()


def on_payment(payment):
    account = payment["account"]
    if FIX:
        # Stored payments outlive the process, and the next owner of the partition sees them too.
        database.execute("insert into payments values (%(id)s, %(account)s, %(amount)s) on conflict do nothing", payment)
        [total] = database.execute("select sum(amount) from payments where account = %s", [account]).fetchone()
    else:
        totals[account] += payment["amount"]
        total = totals[account]
    database.execute(
        "insert into balances values (%s, %s) on conflict (account) do update set total = excluded.total", [account, total])


consume("billing", payments=on_payment)
