package main

import (
	"encoding/json"
)

// filter invoices the orders that have a quantity. Bug: it commits the whole batch when it ignores an order.
func filter() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			var fields struct{ Quantity int }
			check(json.Unmarshal(order.Value, &fields))
			if fields.Quantity > 0 {
				work()
				check(client.ProduceSync(ctx, invoice(order)).FirstErr())
			} else if bug {
				commit(client, orders...)
			}
		}
		commit(client, orders...)
	}
}
