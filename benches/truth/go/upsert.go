package main

import (
	"github.com/twmb/franz-go/pkg/kgo"
)

// upsert stores the latest order of each customer. Bug: it postpones a failed write until it is idle.
func upsert() {
	client := joinWithFetchLedger()
	var postponed []*kgo.Record
	for {
		orders := pollBriefly(client)
		due := orders
		if len(orders) == 0 {
			due, postponed = postponed, nil
		}
		for _, order := range due {
			if !bug {
				retry(func() bool { return storeOrder(order) })
			} else if !storeOrder(order) {
				postponed = append(postponed, order)
			}
		}
		commit(client, orders...)
	}
}
