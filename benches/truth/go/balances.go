package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runningTotal publishes the customer's total with each order. Bug: it keeps the totals only in memory.
func runningTotal() {
	memory := map[string]account{}
	publishTotals(func(order *kgo.Record) account {
		if !bug {
			return book(order, true)
		}
		key := string(order.Key)
		memory[key] = memory[key].plus(order)
		return memory[key]
	})
}

// writeBehind adds an order again that is delivered again, which at-least-once delivery permits. Bug: it saves its
// cache only after every other order of a customer. So one total can both lack an order and have another twice.
func writeBehind() {
	cache := map[string]account{}
	publishTotals(func(order *kgo.Record) account {
		key := string(order.Key)
		if cache[key] == nil {
			cache[key] = loadAccount(key)
		}
		cache[key] = cache[key].plus(order)
		if !bug || len(cache[key])%2 == 0 {
			cache[key].save(key)
		}
		return cache[key]
	})
}

// repeatedIncrement publishes in transactions, so each order has one total. Bug: an abort does not undo its
// increments, and it repeats them.
func repeatedIncrement() {
	session, err := kgo.NewGroupTransactSession(append(groupOptions("billing", "orders"),
		kgo.TransactionalID(os.Getenv("MEMBER")), kgo.TransactionTimeout(10*time.Second), kgo.RequireStableFetchOffsets())...)
	check(err)
	for {
		orders := received(session.Client(), session.PollRecords(ctx, 5))
		check(session.Begin())
		for _, order := range orders {
			work()
			check(session.ProduceSync(ctx, book(order, !bug).statement(order)).FirstErr())
		}
		_, err := session.End(ctx, kgo.TryCommit)
		check(err)
	}
}

func publishTotals(update func(order *kgo.Record) account) {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			work()
			check(client.ProduceSync(ctx, update(order).statement(order)).FirstErr())
		}
		commit(client, orders...)
	}
}

// An account lists the orders in a customer's total, with repetitions.
type account []booking

type booking struct {
	ID     string
	Amount int64
}

// book adds an order to the saved account, and returns the account up to that order.
func book(order *kgo.Record, deduplicate bool) account {
	saved := loadAccount(string(order.Key))
	at := slices.IndexFunc(saved, func(it booking) bool { return it.ID == orderID(order.Value) })
	if deduplicate && at >= 0 {
		return saved[:at+1]
	}
	saved = saved.plus(order)
	saved.save(string(order.Key))
	return saved
}

func loadAccount(key string) (saved account) {
	if text, err := os.ReadFile("accounts/" + key); !os.IsNotExist(err) {
		check(err)
		check(json.Unmarshal(text, &saved))
	}
	return saved
}

func (a account) save(key string) {
	text, err := json.Marshal(a)
	check(err)
	path := "accounts/" + key
	check(os.MkdirAll("accounts", 0o755))
	check(os.WriteFile(path+".new", text, 0o644))
	flush(path + ".new")
	check(os.Rename(path+".new", path))
	flush("accounts", ".")
}

func (a account) plus(order *kgo.Record) account {
	var next booking
	check(json.Unmarshal(order.Value, &next))
	return append(a, next)
}

// statement returns the record that publishes the total. Only the ledger is told which orders are in it.
func (a account) statement(order *kgo.Record) *kgo.Record {
	var total int64
	var ids []string
	for _, it := range a {
		total += it.Amount
		ids = append(ids, it.ID)
	}
	id := orderID(order.Value)
	ledger("summed", id, total, tag(strings.Join(ids, ",")))
	return &kgo.Record{Topic: "balances", Key: order.Key, Value: fmt.Appendf(nil, `{"order": %q, "total": %d}`, id, total)}
}
