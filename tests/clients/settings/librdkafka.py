"""Asks the librdkafka of confluent-kafka about its settings. Fields are separated by tabs.

`librdkafka.py` prints side, name, default and sample values of each property.
`librdkafka.py FILE` answers each line of the file, which has the depth, the side, and names alternating with values:
`accepted` and the first name's value as librdkafka has read it, or `rejected` and the reason. At the depth `client` it
also creates the client, which has no broker to connect to.

The Python binding hides the properties and their values, so this calls the C functions.
"""

import ctypes
import sys
import tempfile
from pathlib import Path

import confluent_kafka

SIDES = {"P": ["producer"], "C": ["consumer"], "*": ["producer", "consumer"]}

bundled = Path(confluent_kafka.__file__).parent.with_name("confluent_kafka.libs")
rd = ctypes.CDLL(str(next(bundled.glob("librdkafka*"))))
libc = ctypes.CDLL(None)
for function in (rd.rd_kafka_conf_new, rd.rd_kafka_new, libc.fopen):
    function.restype = ctypes.c_void_p


def value_of(conf, name):
    value = ctypes.create_string_buffer(4096)
    # Unlike the setter, the getter does not know the prefix of topic properties.
    for spelling in (name, name.removeprefix("topic.")):
        if rd.rd_kafka_conf_get(conf, spelling.encode(), value, ctypes.byref(ctypes.c_size_t(len(value)))) == 0:
            break
    return value.value.decode()


def describe():
    with tempfile.NamedTemporaryFile("r") as file:
        stream = ctypes.c_void_p(libc.fopen(file.name.encode(), b"w"))
        rd.rd_kafka_conf_properties_show(stream)
        libc.fclose(stream)
        lines = file.read().splitlines()
    prefix, seen = "", set()
    for line in lines:
        if line.startswith("## Topic"):
            prefix = "topic."
        cells = [cell.strip() for cell in line.replace("\\|", "").split("|")]
        if len(cells) < 6 or cells[1] not in SIDES:
            continue
        name, scope, allowed, default = cells[:4]
        samples = allowed.replace(" .. ", ", ").split(", ") if allowed else []
        # A topic property needs its prefix only if a global one has the same name.
        for spelling in sorted({name, prefix + name} - seen):
            seen.add(spelling)
            for side in SIDES[scope]:
                print(side, spelling, default, *samples, sep="\t")


def answer(depth, side, *pairs):
    conf = ctypes.c_void_p(rd.rd_kafka_conf_new())
    error = ctypes.create_string_buffer(512)
    size = ctypes.c_size_t(len(error))
    for name, value in zip(pairs[::2], pairs[1::2], strict=True):
        if rd.rd_kafka_conf_set(conf, name.encode(), value.encode(), error, size):
            return "rejected", error.value.decode().strip()
    value = value_of(conf, pairs[0])
    if depth == "client":
        client = rd.rd_kafka_new(["producer", "consumer"].index(side), conf, error, size)
        if not client:
            return "rejected", error.value.decode().strip()
        no_consumer_close = 8
        rd.rd_kafka_destroy_flags(ctypes.c_void_p(client), no_consumer_close)
    return "accepted", value


if len(sys.argv) == 1:
    describe()
else:
    for question in Path(sys.argv[1]).read_text().splitlines():
        print(*answer(*question.split("\t")), sep="\t")
