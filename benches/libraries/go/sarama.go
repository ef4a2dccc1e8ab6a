package main

import (
	"context"
	"log"
	"os"
	"sync"

	"github.com/IBM/sarama"
)

// saramaHandler is called for each record. Partitions are handled concurrently.
type saramaHandler func(sarama.ConsumerGroupSession, *sarama.ConsumerMessage)

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handle saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case order, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			handle(session, order)
		case <-session.Context().Done():
			return nil
		}
	}
}

func saramaConsume(ctx context.Context, config *sarama.Config, handler saramaHandler) {
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	group := must(sarama.NewConsumerGroup(brokers, "billing", config))
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{"orders"}, handler); ctx.Err() == nil {
			check(err)
		}
	}
	check(group.Close())
}

func saramaConsumer(ctx context.Context) {
	saramaConsume(ctx, sarama.NewConfig(), func(session sarama.ConsumerGroupSession, order *sarama.ConsumerMessage) {
		charge(order.Value)
		session.MarkMessage(order, "")
	})
}

func saramaProduce(ctx context.Context, config *sarama.Config) {
	config.Producer.Return.Successes = true
	producer := must(sarama.NewAsyncProducer(brokers, config))
	var results sync.WaitGroup
	results.Go(func() {
		for order := range producer.Successes() {
			report(must(order.Value.Encode()), nil)
		}
	})
	results.Go(func() {
		for failure := range producer.Errors() {
			log.Printf("failed to send %s: %v", failure.Msg.Value, failure.Err)
		}
	})
	placeOrders(ctx, func(key, value []byte) {
		producer.Input() <- &sarama.ProducerMessage{Topic: "orders", Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
	})
	producer.AsyncClose()
	results.Wait()
}

func saramaIdempotentConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
	return config
}

func saramaProducer(ctx context.Context) {
	saramaProduce(ctx, sarama.NewConfig())
}

func saramaIdempotent(ctx context.Context) {
	saramaProduce(ctx, saramaIdempotentConfig())
}

// Each record has its own transaction. The session's generation fences a member that has lost the partition.
func saramaPipeline(ctx context.Context) {
	config := saramaIdempotentConfig()
	config.Producer.Transaction.ID = os.Getenv("MEMBER")
	config.Producer.Return.Successes = true
	producer := must(sarama.NewSyncProducer(brokers, config))
	var transaction sync.Mutex

	config = sarama.NewConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.AutoCommit.Enable = false
	saramaConsume(ctx, config, func(session sarama.ConsumerGroupSession, order *sarama.ConsumerMessage) {
		work()
		transaction.Lock()
		defer transaction.Unlock()
		if shouldAbort() {
			check(producer.BeginTxn())
			var send sync.WaitGroup
			send.Go(func() {
				// The result does not matter, because the transaction is aborted.
				producer.SendMessage(&sarama.ProducerMessage{Topic: "invoices", Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value)})
			})
			waitBeforeAbort()
			check(producer.AbortTxn())
			send.Wait()
		}
		check(producer.BeginTxn())
		invoice := &sarama.ProducerMessage{Topic: "invoices", Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value)}
		_, _, err := producer.SendMessage(invoice)
		check(err)
		check(producer.AddMessageToTxnWithGroupMetadata(order, sarama.NewConsumerGroupMetadataFromSession(session, "billing", nil), nil))
		check(producer.CommitTxn())
	})
	check(producer.Close())
}
