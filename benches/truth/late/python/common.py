"""What the Python services share. BUG=yes switches a service's bug on."""

import http.client
import os
import sys
import time

BUG = os.environ.get("BUG") == "yes"
BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]


def log(message):
    print(message, file=sys.stderr, flush=True)


def post(host, path, body):
    """Returns the response's body if the service has accepted the call, and otherwise None."""
    connection = http.client.HTTPConnection(host, timeout=5)
    try:
        connection.request("POST", path, body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status // 100 == 2:
            return response.read()
        log(f"{host}: status {response.status}")
    except (OSError, http.client.HTTPException) as error:
        log(f"{host}: {error}")
    finally:
        connection.close()
    return None


def connect_to_postgres(**options):
    """Waits for the database. The timeouts detect dead connections, and release their locks."""
    import psycopg

    while True:
        try:
            return psycopg.connect(
                os.environ["DATABASE_URL"], connect_timeout=5, tcp_user_timeout=15000, keepalives_idle=5, keepalives_interval=5,
                options="-c idle_in_transaction_session_timeout=20s -c tcp_keepalives_idle=5 -c tcp_keepalives_interval=5", **options)
        except psycopg.OperationalError as error:
            log(error)
            time.sleep(2)


class Orders:
    """Reads orders as the group billing, and commits only what was passed to done()."""

    def __init__(self):
        from confluent_kafka import Consumer

        self.consumer = Consumer({
            "bootstrap.servers": BROKERS, "group.id": "billing", "auto.offset.reset": "earliest",
            "enable.auto.offset.store": False, "session.timeout.ms": 8000, "heartbeat.interval.ms": 2000, "fetch.wait.max.ms": 1000})
        self.consumer.subscribe(["orders"])

    def poll(self):
        message = self.consumer.poll(1.0)
        if message is None or not message.error():
            return message
        if message.error().fatal():
            sys.exit(str(message.error()))
        log(message.error())
        return None

    def done(self, message):
        from confluent_kafka import KafkaException

        try:
            self.consumer.store_offsets(message)
        except KafkaException as error:  # The partition was revoked, and its next owner repeats the order.
            log(error)
