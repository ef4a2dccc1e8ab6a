package main

import (
	"github.com/twmb/franz-go/pkg/kgo"
)

// saveDeleteSave stores the latest order of customers who leave and return. Bug: it postpones a failed deletion until it
// is idle, and then deletes a customer who has returned.
func saveDeleteSave() {
	client := joinWithFetchLedger()
	var postponed []*kgo.Record
	for {
		orders := pollBriefly(client)
		due := orders
		if len(orders) == 0 {
			due, postponed = postponed, nil
		}
		for _, order := range due {
			if !bug || order.Value != nil {
				retry(func() bool { return storeOrder(order) })
			} else if !storeOrder(order) {
				postponed = append(postponed, order)
			}
		}
		commit(client, orders...)
	}
}
