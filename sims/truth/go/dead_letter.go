package main

import (
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

// deadLetter charges an order, or sends it to a dead-letter topic. Bug: it only logs one kind of invalid order.
func deadLetter() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			work()
			id := orderID(order.Value)
			switch n := number(id); {
			case n%19 == 11 && bug:
				log.Print("not charged ", id, ": unknown currency")
			case n%19 == 11 || n%7 == 3:
				reason := []kgo.RecordHeader{{Key: "error", Value: []byte("invalid order")}}
				letter := &kgo.Record{Topic: "orders-dlq", Key: order.Key, Value: order.Value, Headers: reason}
				check(client.ProduceSync(ctx, letter).FirstErr())
			default:
				charge(id)
			}
		}
		commit(client, orders...)
	}
}
