"""Rolls a group of Java's client and librdkafka to the protocol of KIP-848 and back, under load: ADDRESS JAVA...

Members are killed or closed one by one. After each step the members that run must share all partitions. In the end each
acknowledged record must be in the output of a member.
"""
import itertools
import pathlib
import subprocess
import sys
import threading
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

address, *java = sys.argv[1:]
PARTITIONS = 6
COMMANDS = {"Java": java, "librdkafka": [sys.executable, pathlib.Path(__file__).with_name("member.py")]}
admin = AdminClient({"bootstrap.servers": address})
admin.create_topics([NewTopic("rolled", PARTITIONS, 1)])["rolled"].result()
acked, got, running, done = set(), set(), {}, threading.Event()


class Member:
    def __init__(self, client, *arguments):
        self.name, self.has, self.count = " ".join([client, *arguments]), [], 0
        self.process = subprocess.Popen([*COMMANDS[client], address, *arguments], stdout=subprocess.PIPE, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        # A killed member may leave half a line.
        for word, *numbers in (line.split() for line in self.process.stdout if line.endswith("\n")):
            if word == "has":
                self.has = [int(number) for number in numbers]
            else:
                got.add(int(numbers[0]))
                self.count += 1


def produce():
    producer = Producer({"bootstrap.servers": address})
    for number in itertools.takewhile(lambda _: not done.wait(0.01), itertools.count()):
        note = lambda error, _, number=number: error or acked.add(number)
        producer.produce("rolled", str(number), partition=number % PARTITIONS, on_delivery=note)
        producer.poll(0)
    producer.flush(300)


def until(what, condition):
    deadline = time.monotonic() + 300
    while not condition():
        if time.monotonic() > deadline or any(member.process.poll() is not None for member in running.values()):
            sys.exit(f"never: {what}; {[(member.name, member.has) for member in running.values()]}")
        time.sleep(0.05)


def kind():
    return " ".join(group.type.name for group in admin.list_consumer_groups().result().valid)


def settle():
    members = list(running.values())
    shares = lambda: sorted(sum((member.has for member in members), [])) == list(range(PARTITIONS))
    until("the members share all partitions", lambda: shares() and all(member.has for member in members))
    counts = [member.count for member in members]
    until("each gets records", lambda: all(member.count > count for member, count in zip(members, counts)))
    print(f"{kind()}: {', '.join(member.name for member in members)}")


def replace(client, end, *arguments):
    getattr(running[client].process, end)()
    running[client].process.wait()
    running[client] = Member(client, *arguments)
    settle()


producing = threading.Thread(target=produce, daemon=True)
producing.start()
try:
    running["Java"] = Member("Java", "classic", "RangeAssignor")
    running["librdkafka"] = Member("librdkafka", "classic", "range")
    settle()
    replace("librdkafka", "kill", "consumer")
    replace("Java", "terminate", "consumer")
    replace("librdkafka", "terminate", "classic", "cooperative-sticky")
    replace("Java", "kill", "classic", "CooperativeStickyAssignor")
    done.set()
    producing.join()
    until("every acknowledged record is read", lambda: acked <= got)
    print("records were acknowledged:", bool(acked), "missed:", len(acked - got))
finally:
    for member in running.values():
        member.process.kill()
