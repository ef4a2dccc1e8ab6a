package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// totalsFile keeps each customer's total in a file. Bug: it adds an order again that is delivered again.
func totalsFile() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			work()
			add(order, !bug)
		}
		commit(client, orders...)
	}
}

// totalsPut also publishes each total. Bug: it ignores the status of the response.
func totalsPut() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			total := add(order, true)
			retry(func() bool { return store(order.Key, fmt.Appendf(nil, `{"total": %d}`, total), total) || bug })
		}
		commit(client, orders...)
	}
}

// add returns the total of an order's customer, after it has replaced the customer's file atomically.
func add(order *kgo.Record, deduplicate bool) int64 {
	path := fmt.Sprintf("totals/%s.json", order.Key)
	// An offset would not do, because a key moves when partitions are added.
	var state struct {
		Total  int64
		Orders []string
	}
	if text, err := os.ReadFile(path); !os.IsNotExist(err) {
		check(err)
		check(json.Unmarshal(text, &state))
	}
	if deduplicate && slices.Contains(state.Orders, orderID(order.Value)) {
		return state.Total
	}
	var fields struct{ Amount int64 }
	check(json.Unmarshal(order.Value, &fields))
	state.Total += fields.Amount
	state.Orders = append(state.Orders, orderID(order.Value))
	text, err := json.Marshal(state)
	check(err)
	check(os.MkdirAll("totals", 0o755))
	check(os.WriteFile(path+".new", text, 0o644))
	flush(path + ".new")
	check(os.Rename(path+".new", path))
	ledger("saved", string(order.Key), state.Total)
	flush("totals", ".")
	return state.Total
}
