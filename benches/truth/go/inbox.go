package main

import (
	"os"
)

// inbox skips the orders in its deduplication table. Bug: it inserts the row before the work, not after it.
func inbox() {
	check(os.MkdirAll("inbox", 0o755))
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			id := orderID(order.Value)
			row := "inbox/" + id
			if _, err := os.Stat(row); err == nil {
				continue
			}
			if bug {
				check(os.WriteFile(row, nil, 0o644))
			}
			work()
			charge(id)
			check(os.WriteFile(row, nil, 0o644))
		}
		commit(client, orders...)
	}
}
