package main

import (
	"context"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill/message"
)

var watermillLogger = watermill.NewStdLogger(false, false)

func watermillConsumer(ctx context.Context) {
	config := kafka.DefaultSaramaSubscriberConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	subscriber := must(kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers:               brokers,
		ConsumerGroup:         "billing",
		Unmarshaler:           kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: config,
	}, watermillLogger))
	router := must(message.NewRouter(message.RouterConfig{}, watermillLogger))
	router.AddConsumerHandler("charge", "orders", subscriber, func(order *message.Message) error {
		charge(order.Payload)
		return nil
	})
	// This is what plugin.SignalsHandler does.
	context.AfterFunc(ctx, func() { check(router.Close()) })
	check(router.Run(context.Background()))
}

// Publish waits for the result, so sends do not overlap.
func watermillProducer(ctx context.Context) {
	marshaler := kafka.NewWithPartitioningMarshaler(func(_ string, order *message.Message) (string, error) {
		return order.Metadata.Get("customer"), nil
	})
	publisher := must(kafka.NewPublisher(kafka.PublisherConfig{Brokers: brokers, Marshaler: marshaler}, watermillLogger))
	placeOrders(ctx, func(key, value []byte) {
		order := message.NewMessage(watermill.NewUUID(), value)
		order.Metadata.Set("customer", string(key))
		report(value, publisher.Publish("orders", order))
	})
	check(publisher.Close())
}
