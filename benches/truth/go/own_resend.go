package main

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ownResend waits for each order's acknowledgement. Bug: after a second it sends the order again by itself.
func ownResend() {
	client := connect(brokers())
	for n := range 60 {
		order := newOrder(n, jsonOrder(n))
		for acked := false; !acked; {
			result := make(chan error, 1)
			attempt := &kgo.Record{Topic: order.Topic, Key: order.Key, Value: order.Value}
			client.Produce(ctx, attempt, func(_ *kgo.Record, err error) { result <- err })
			var timeout <-chan time.Time
			if bug {
				timeout = time.After(time.Second)
			}
			select {
			case err := <-result:
				check(err)
				acked = true
			case <-timeout:
			}
		}
		ledger("acked", orderID(order.Value))
		time.Sleep(200 * time.Millisecond)
	}
}
