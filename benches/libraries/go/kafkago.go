package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

// A group starts at the earliest offset by default.
func kafkaGoReader() *kafka.Reader {
	return kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: "billing", Topic: "orders"})
}

func kafkaGoConsumer(ctx context.Context) {
	reader := kafkaGoReader()
	defer reader.Close()
	for ctx.Err() == nil {
		order, err := reader.ReadMessage(ctx)
		if err != nil && ctx.Err() != nil {
			return
		}
		check(err)
		charge(order.Value)
	}
}

// This is the README's loop with explicit commits.
func kafkaGoExplicitConsumer(ctx context.Context) {
	reader := kafkaGoReader()
	defer reader.Close()
	for ctx.Err() == nil {
		order, err := reader.FetchMessage(ctx)
		if err != nil && ctx.Err() != nil {
			return
		}
		check(err)
		charge(order.Value)
		check(reader.CommitMessages(context.Background(), order))
	}
}

// Without Async, each WriteMessages would wait for BatchTimeout.
func kafkaGoProduce(ctx context.Context, writer *kafka.Writer) {
	writer.Addr = kafka.TCP(brokers...)
	writer.Topic = "orders"
	writer.Async = true
	writer.Completion = func(orders []kafka.Message, err error) {
		for _, order := range orders {
			report(order.Value, err)
		}
	}
	placeOrders(ctx, func(key, value []byte) {
		if err := writer.WriteMessages(context.Background(), kafka.Message{Key: key, Value: value}); err != nil {
			report(value, err)
		}
	})
	check(writer.Close())
}

func kafkaGoProducer(ctx context.Context) {
	kafkaGoProduce(ctx, &kafka.Writer{})
}

func kafkaGoExplicitProducer(ctx context.Context) {
	kafkaGoProduce(ctx, &kafka.Writer{RequiredAcks: kafka.RequireAll, Balancer: &kafka.Hash{}})
}
