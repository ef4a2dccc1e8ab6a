package main

import (
	"time"
)

// httpRetry repeats each call until it succeeds. Bug: it sends no idempotency key.
func httpRetry() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			id := orderID(order.Value)
			key := id
			if bug {
				key = ""
			}
			for !post("http://payments/charges?ledger="+tag(id), order.Value, key) {
				time.Sleep(200 * time.Millisecond)
			}
		}
		commit(client, orders...)
	}
}
