package main

import (
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactions writes an invoice for each order, exactly once. Bug: it commits the offsets outside the transaction.
func transactions() {
	producer := []kgo.Opt{kgo.TransactionalID(os.Getenv("MEMBER")), kgo.TransactionTimeout(10 * time.Second)}
	if bug {
		offsetsOutside(connect(append(producer, brokers())...))
	}
	session, err := kgo.NewGroupTransactSession(append(groupOptions("billing", "orders"), producer...)...)
	check(err)
	for {
		orders := received(session.Client(), session.PollRecords(ctx, 5))
		check(session.Begin())
		for _, order := range orders {
			work()
			check(session.ProduceSync(ctx, invoice(order)).FirstErr())
		}
		_, err := session.End(ctx, kgo.TryCommit)
		check(err)
	}
}

func offsetsOutside(producer *kgo.Client) {
	consumer := connect(append(groupOptions("billing", "orders"), kgo.AutoCommitMarks())...)
	for {
		orders := poll(consumer)
		check(producer.BeginTransaction())
		for _, order := range orders {
			work()
			check(producer.ProduceSync(ctx, invoice(order)).FirstErr())
		}
		check(producer.EndTransaction(ctx, kgo.TryCommit))
		consumer.MarkCommitRecords(orders...)
	}
}
