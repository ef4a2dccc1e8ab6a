package main

import (
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deadLetter sends an order whose charge fails to a dead-letter topic. Bug: it only logs every second one.
func deadLetter() {
	client := join("billing", "orders")
	failures := 0
	for {
		for _, order := range poll(client) {
			id := orderID(order.Value)
			if !post("http://payments/charges?ledger="+tag(id), order.Value, "") {
				failures++
				if bug && failures%2 == 0 {
					log.Print("not charged: ", string(order.Value))
				} else {
					reason := []kgo.RecordHeader{{Key: "error", Value: []byte("charge failed")}}
					letter := &kgo.Record{Topic: "orders-dlq", Key: order.Key, Value: order.Value, Headers: reason}
					check(client.ProduceSync(ctx, letter).FirstErr())
				}
			}
			commit(client, order)
		}
	}
}
