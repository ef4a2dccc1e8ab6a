#!/bin/bash
# Runs rsyslogd in one role: run.sh CONFIGURATION ROLE.
# omkafka reports nothing to a sender. So a record counts as confirmed once it is in the file that imfile follows.
place_orders() {
  local run=$SRANDOM i
  for ((i = 0; i < 40; i++)); do
    echo "customer-$((i % 5)) order-$run-$i" >>/var/tmp/orders.log
    echo "confirmed order-$run-$i"
    ((i % 10 == 8)) || sleep 0.1
  done
}

if [[ $2 == producer ]]; then
  touch /var/tmp/orders.log
  place_orders &
fi
export CHARGE=$PWD/charge.sh
exec /usr/sbin/rsyslogd -n -i NONE -f "$PWD/$1-$2.conf"
