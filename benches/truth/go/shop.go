package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// newOrder returns the nth order of a real producer, and enters it in the ledger.
func newOrder(n int, value []byte) *kgo.Record {
	key := fmt.Sprint("customer-", n%5)
	ledger("sent", orderID(value), key)
	return &kgo.Record{Topic: "orders", Key: []byte(key), Value: value}
}

// sendOrders sends 60 orders without waiting for each, and then waits for all.
func sendOrders(client *kgo.Client, encode func(n int) []byte) {
	for n := range 60 {
		client.Produce(ctx, newOrder(n, encode(n)), func(order *kgo.Record, err error) {
			if err == nil {
				ledger("acked", orderID(order.Value))
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	check(client.Flush(ctx))
}

func jsonOrder(n int) []byte {
	return fmt.Appendf(nil, `{"id": %d, "customer": %d, "amount": 25}`, n, n%5)
}
