#!/bin/sh
# Starts a distributed worker, and registers the connector in the file $1 over REST.
(until curl -sf -o /dev/null -X PUT -H 'Content-Type: application/json' -d "@$1" http://localhost:8083/connectors/orders/config; do sleep 3; done) &
exec java -Xmx512m -cp 'target/libs/*' org.apache.kafka.connect.cli.ConnectDistributed worker.properties
