"""Forwards order updates to a CRM, which needs each customer's updates in order. While the CRM is
unavailable, updates go to an SQLite spool, which is replayed every five seconds. One instance runs.

The bug: a new update is sent directly even if the spool is not empty. When the CRM recovers, it
overtakes the older updates that still wait for the replay.
"""

import sqlite3
import time

from common import BUG, Orders, post

spool = sqlite3.connect("spool.db", isolation_level=None)
spool.execute("pragma journal_mode = wal")
spool.execute("pragma synchronous = full")
spool.execute("create table if not exists spool (position integer primary key, body blob not null)")


def send(body):
    return post("crm", "/updates", body) is not None


def oldest():
    return spool.execute("select position, body from spool order by position limit 1").fetchone()


def replay():
    while (row := oldest()) and send(row[1]):
        spool.execute("delete from spool where position = ?", (row[0],))


orders = Orders()
next_replay = 0
while True:
    if (message := orders.poll()) is not None:
        may_send = BUG or oldest() is None
        if not (may_send and send(message.value())):
            spool.execute("insert into spool (body) values (?)", (message.value(),))
        orders.done(message)
    if time.monotonic() >= next_replay:
        replay()
        next_replay = time.monotonic() + 5
