package main

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// retryTopic sends an order that failed to a retry topic, which it also consumes. Bug: it drops one that fails there.
func retryTopic() {
	client := join("billing", "orders", "orders-retry")
	for {
		orders := poll(client)
		for _, order := range orders {
			isRetry := order.Topic == "orders-retry"
			if isRetry {
				time.Sleep(time.Until(order.Timestamp.Add(time.Second)))
			}
			if lookUp() {
				charge(orderID(order.Value))
			} else if !(bug && isRetry) {
				again := &kgo.Record{Topic: "orders-retry", Key: order.Key, Value: order.Value}
				check(client.ProduceSync(ctx, again).FirstErr())
			}
		}
		commit(client, orders...)
	}
}
