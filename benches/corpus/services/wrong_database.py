"""Wrong: it forgets SELECT when it reconnects, so all later invoices go to database 0, where nobody looks."""
# Faults: reset
from service import *

connection = None


def command(line):
    words = line.split()
    connection.write(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))
    connection.flush()
    if not connection.readline().startswith("+"):
        raise OSError("no reply")


def connect():
    global connection
    connection = socket.create_connection(("redis", 6379), 10).makefile("rw", newline="")


def start():
    connect()
    command("SELECT 2")


def handle(_, order):
    while True:
        try:
            return command(f"SET invoice:{order['id']} {order['amount']}")
        except OSError:
            print("BUG", flush=True)
            time.sleep(1)
            retry(connect)


retry(start)
consume("billing", ["orders"], handle)
