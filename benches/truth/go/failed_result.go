package main

import "bytes"

// failedResult is a step of a saga, which reports whether its charge has worked. Bug: every second failure is reported as a success.
func failedResult() {
	client := join("billing", "orders")
	failures := 0
	for {
		for _, order := range poll(client) {
			result := invoice(order)
			if !post("http://payments/charges?ledger="+tag(orderID(order.Value)), order.Value, "") {
				if failures++; !bug || failures%2 == 1 {
					result.Value = bytes.Replace(result.Value, []byte("invoiced"), []byte("failed"), 1)
				}
			}
			check(client.ProduceSync(ctx, result).FirstErr())
			commit(client, order)
		}
	}
}
