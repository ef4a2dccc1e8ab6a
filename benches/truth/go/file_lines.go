package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fileLines appends a line for each order to a file, eight at a time or when idle. Bug: it commits buffered lines.
func fileLines() {
	file, err := os.OpenFile("charges.csv", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	check(err)
	client := join("billing", "orders")
	var buffer []*kgo.Record
	for {
		orders := pollBriefly(client)
		buffer = append(buffer, orders...)
		if bug {
			commit(client, orders...)
		}
		if len(buffer) >= 8 || (len(orders) == 0 && len(buffer) > 0) {
			var ids []string
			var lines []byte
			for _, order := range buffer {
				work()
				id := orderID(order.Value)
				ids = append(ids, id)
				lines = fmt.Appendf(lines, "%s,%s,charged\n", id, order.Key)
			}
			_, err := file.Write(lines)
			check(err)
			ledger("did", "billing", strings.Join(ids, ","))
			flush("charges.csv", ".")
			commit(client, buffer...)
			buffer = nil
		}
	}
}
