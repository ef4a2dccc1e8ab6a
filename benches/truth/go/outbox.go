package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// outbox stores invoices in a table, which a slow relay publishes. Bug: the relay deletes rows before it sends them.
func outbox() {
	check(os.MkdirAll("outbox", 0o755))
	go relay(connect(brokers()))
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			// A crash loop would stop the relay too.
			if len(order.Value) == 0 {
				continue
			}
			check(os.WriteFile("row", invoice(order).Value, 0o644))
			flush("row")
			check(os.Rename("row", fmt.Sprintf("outbox/%06d_%s", order.Offset, order.Key)))
		}
		flush("outbox", ".")
		commit(client, orders...)
	}
}

func relay(producer *kgo.Client) {
	for ; ; time.Sleep(time.Second) {
		rows, err := os.ReadDir("outbox")
		check(err)
		rows = rows[:min(len(rows), 5)]
		var invoices []*kgo.Record
		for _, row := range rows {
			value, err := os.ReadFile("outbox/" + row.Name())
			check(err)
			_, key, _ := strings.Cut(row.Name(), "_")
			invoices = append(invoices, &kgo.Record{Topic: "invoices", Key: []byte(key), Value: value})
			if bug {
				check(os.Remove("outbox/" + row.Name()))
			}
		}
		for i, record := range invoices {
			time.Sleep(2 * time.Second)
			check(producer.ProduceSync(ctx, record).FirstErr())
			if !bug {
				check(os.Remove("outbox/" + rows[i].Name()))
			}
		}
	}
}
