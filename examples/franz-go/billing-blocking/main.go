// Billing charges the customer of each order.
package main

import (
	"bytes"
	"context"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(),
		// No other member can take over a partition while its orders are being charged.
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollRecords(context.Background(), 50)
		fetches.EachRecord(charge)
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			log.Print(err)
		}
		client.AllowRebalance()
	}
}

func charge(order *kgo.Record) {
	answer, err := http.Post("http://payments/charges", "text/plain", bytes.NewReader(order.Value))
	if err != nil {
		log.Fatal(err)
	}
	answer.Body.Close()
}
