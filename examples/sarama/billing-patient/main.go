// Billing charges the customer of each order.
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
)

type billing struct{}

func (billing) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (billing) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (billing) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for order := range claim.Messages() {
		// Marking a later order would also mark this one, so retry until it is charged.
		for err := charge(order); err != nil; err = charge(order) {
			log.Printf("%s is not charged yet: %v", order.Value, err)
			time.Sleep(time.Second)
		}
		session.MarkMessage(order, "")
	}
	return nil
}

func charge(order *sarama.ConsumerMessage) error {
	answer, err := http.Post("http://payments/charges", "text/plain", bytes.NewReader(order.Value))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return nil
}

func main() {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	if err != nil {
		log.Fatal(err)
	}
	for {
		if err := group.Consume(context.Background(), []string{"orders"}, billing{}); err != nil {
			log.Print(err)
		}
	}
}
