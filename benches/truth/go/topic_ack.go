package main

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// topicAck writes an invoice for each order. Bug: it commits without waiting for the acknowledgements.
func topicAck() {
	client := join("billing", "orders")
	producer := connect(brokers(), kgo.ProducerLinger(2*time.Second))
	for {
		orders := poll(client)
		for _, order := range orders {
			work()
			producer.Produce(ctx, invoice(order), func(_ *kgo.Record, err error) { check(err) })
		}
		if !bug {
			check(producer.Flush(ctx))
		}
		commit(client, orders...)
	}
}
