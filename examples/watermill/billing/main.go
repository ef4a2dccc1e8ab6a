// Billing charges the customer of each order. An order that fails four times goes to a poison queue.
package main

import (
	"bytes"
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
)

func main() {
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	logger := watermill.NewStdLogger(false, false)
	config := kafka.DefaultSaramaSubscriberConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	subscriber := must(kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers:               brokers,
		ConsumerGroup:         "billing",
		Unmarshaler:           kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: config,
	}, logger))
	publisher := must(kafka.NewPublisher(kafka.PublisherConfig{Brokers: brokers, Marshaler: kafka.DefaultMarshaler{}}, logger))

	router := must(message.NewRouter(message.RouterConfig{}, logger))
	router.AddMiddleware(
		middleware.InstantAck,
		must(middleware.PoisonQueue(publisher, "orders-poison")),
		middleware.Retry{MaxRetries: 3, InitialInterval: time.Second, MaxInterval: time.Second, Multiplier: 1}.Middleware,
	)
	router.AddConsumerHandler("charge", "orders", subscriber, charge)
	log.Fatal(router.Run(context.Background()))
}

func charge(order *message.Message) error {
	response, err := http.Post("http://payments/charges", "text/plain", bytes.NewReader(order.Payload))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
