package main

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

// batchCall posts each batch as one JSON array. Bug: it ignores the status of the response.
func batchCall() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		if len(orders) == 0 {
			continue
		}
		var ids []string
		var rows [][]byte
		for _, order := range orders {
			ids = append(ids, orderID(order.Value))
			rows = append(rows, order.Value)
		}
		body := fmt.Appendf(nil, "[%s]", bytes.Join(rows, []byte(",")))
		for !post("http://payments/charges?ledger="+tag(strings.Join(ids, ",")), body, "") && !bug {
			time.Sleep(500 * time.Millisecond)
		}
		commit(client, orders...)
	}
}
