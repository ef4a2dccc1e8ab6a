#!/bin/bash
# Runs rsyslogd, and appends orders FIRST to LAST to the file that it follows, one a second. Another comes after LATE seconds.
# Debian 12: apt-get install rsyslog rsyslog-kafka. That is rsyslog 8.2302.0 with librdkafka 2.0.2.
touch /var/tmp/orders.log
for ((i = FIRST; i <= LAST; i++)); do
  sleep 1
  echo "order-$i" >>/var/tmp/orders.log
done &
[[ $LATE ]] && sleep "$LATE" && echo order-late >>/var/tmp/orders.log &
exec /usr/sbin/rsyslogd -n -i NONE -f "$PWD/rsyslog.conf"
