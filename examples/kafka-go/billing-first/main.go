// Billing charges the customer of each order.
package main

import (
	"bytes"
	"context"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/segmentio/kafka-go"
)

func main() {
	orders := kafka.NewReader(kafka.ReaderConfig{
		Brokers:     strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","),
		GroupID:     "billing",
		Topic:       "orders",
		StartOffset: kafka.FirstOffset,
	})
	for {
		order, err := orders.FetchMessage(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		charge(order)
		// FetchMessage leaves the commit to us. ReadMessage commits before it returns.
		if err := orders.CommitMessages(context.Background(), order); err != nil {
			log.Fatal(err)
		}
	}
}

func charge(order kafka.Message) {
	answer, err := http.Post("http://payments/charges", "text/plain", bytes.NewReader(order.Value))
	if err != nil {
		log.Fatal(err)
	}
	answer.Body.Close()
}
