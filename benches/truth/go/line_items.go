package main

import (
	"encoding/json"
	"fmt"
)

// lineItems charges each item of an order. Bug: it retries only the first item.
func lineItems() {
	client := join("billing", "orders")
	for {
		for _, order := range poll(client) {
			var fields struct{ Items []string }
			check(json.Unmarshal(order.Value, &fields))
			id := orderID(order.Value)
			for i, item := range fields.Items {
				body := fmt.Appendf(nil, `{"order": %q, "item": %q}`, id, item)
				retry(func() bool {
					return post("http://payments/charges?ledger="+tag(id+"/"+item), body, "") || (bug && i > 0)
				})
			}
			commit(client, order)
		}
	}
}
