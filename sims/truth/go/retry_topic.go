package main

import (
	"math/rand/v2"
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
			work()
			if rand.IntN(3) > 0 {
				charge(orderID(order.Value))
			} else if !(bug && isRetry) {
				retry := &kgo.Record{Topic: "orders-retry", Key: order.Key, Value: order.Value}
				check(client.ProduceSync(ctx, retry).FirstErr())
			}
		}
		commit(client, orders...)
	}
}
