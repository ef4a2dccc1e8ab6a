package main

import (
	"context"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func logFetchError(topic string, partition int32, err error) {
	log.Printf("fetch from %s-%d: %v", topic, partition, err)
}

// A group starts at the earliest offset by default. A poll makes the previous one committable, so each batch is finished.
func franzConsumer(ctx context.Context) {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders")))
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(logFetchError)
		fetches.EachRecord(func(order *kgo.Record) { charge(order.Value) })
	}
	if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
		log.Print(err)
	}
}

// The producer is idempotent by default.
func franzProducer(ctx context.Context) {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...)))
	defer client.Close()
	placeOrders(ctx, func(key, value []byte) {
		order := &kgo.Record{Topic: "orders", Key: key, Value: value}
		client.Produce(context.Background(), order, func(_ *kgo.Record, err error) { report(value, err) })
	})
	check(client.Flush(context.Background()))
}

// The session aborts and rewinds by itself after a rebalance.
func franzPipeline(ctx context.Context) {
	session := must(kgo.NewGroupTransactSession(
		kgo.SeedBrokers(brokers...),
		kgo.TransactionalID(os.Getenv("MEMBER")),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
	))
	defer session.Close()
	for ctx.Err() == nil {
		fetches := session.PollFetches(ctx)
		fetches.EachError(logFetchError)
		if fetches.Empty() {
			continue
		}
		check(session.Begin())
		if shouldAbort() {
			fetches.EachRecord(func(order *kgo.Record) {
				session.Produce(context.Background(), &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}, nil)
			})
			waitBeforeAbort()
			must(session.End(context.Background(), kgo.TryAbort))
			continue
		}
		first := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(order *kgo.Record) {
			work()
			session.Produce(context.Background(), &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}, first.Promise())
		})
		must(session.End(context.Background(), first.Err() == nil))
	}
}
