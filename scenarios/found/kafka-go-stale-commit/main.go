// Billing commits each order after it has charged it, as kafka-go's README shows.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	// The first member needs 70 seconds for its first order. The second starts when that is under way.
	var work time.Duration
	if os.Getenv("HOSTNAME") == "billing-1" {
		work = 70 * time.Second
	} else {
		time.Sleep(15 * time.Second)
	}
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: "billing", Topic: "orders"})
	for ; ; work = 0 {
		order, err := reader.FetchMessage(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		time.Sleep(work)
		fmt.Printf("charged %s\n", order.Value)
		if err := reader.CommitMessages(context.Background(), order); err != nil {
			log.Fatal(err)
		}
	}
}
