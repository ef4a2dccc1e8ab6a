// unread-errors writes an invoice for each order with sarama's asynchronous producer, and waits for
// the result before it marks the order. One instance runs.
//
// The bug: it waits on Successes() only. When a send runs out of retries, its result arrives on
// Errors(), which nothing reads. The handler then blocks forever, and the process keeps running.

package main

import (
	"context"
	"log"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

func unreadErrors() {
	config := saramaConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	// By default, added partitions may wait twenty minutes: one timer refreshes the metadata, and another reads it.
	config.Metadata.RefreshFrequency = time.Minute
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 5
	config.Producer.Retry.Backoff = 2 * time.Second
	producer := must(sarama.NewAsyncProducer(brokers, config))

	var oneAtATime sync.Mutex
	saramaConsume(config, func(_ context.Context, order *sarama.ConsumerMessage) error {
		oneAtATime.Lock()
		defer oneAtATime.Unlock()
		producer.Input() <- &sarama.ProducerMessage{
			Topic: "invoices", Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value),
		}
		if bug {
			<-producer.Successes()
			return nil
		}
		select {
		case <-producer.Successes():
		case err := <-producer.Errors():
			log.Fatal(err)
		}
		return nil
	})
}
