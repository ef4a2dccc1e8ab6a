package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzConsumer reads orders as the group billing, and commits only marked records.
// The caller must call AllowRebalance after it has handled each poll.
func franzConsumer(options ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(brokers...),
		kgo.ClientID(must(os.Hostname())),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.SessionTimeout(8 * time.Second),
		kgo.HeartbeatInterval(2 * time.Second),
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(2 * time.Second),
		kgo.BlockRebalanceOnPoll(),
	}, options...)...))
}

// poll waits up to a second for records.
func poll(ctx context.Context, client *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := client.PollFetches(ctx)
	fetches.EachError(func(_ string, _ int32, err error) {
		if !errors.Is(err, ctx.Err()) {
			log.Print(err)
		}
	})
	return fetches.Records()
}

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Consumer.Group.Session.Timeout = 8 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 2 * time.Second
	config.Consumer.MaxWaitTime = time.Second
	config.Consumer.MaxProcessingTime = time.Second
	return config
}

// A handler processes one message. If it fails, the session ends and the message is delivered again.
type handler func(context.Context, *sarama.ConsumerMessage) error

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handle handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		if err := handle(session.Context(), message); err != nil {
			return err
		}
		session.MarkMessage(message, "")
	}
	return nil
}

// saramaConsume reads orders as the group billing, and exits if the group fails.
func saramaConsume(config *sarama.Config, handle handler) {
	group := must(sarama.NewConsumerGroup(brokers, "billing", config))
	for {
		if err := group.Consume(context.Background(), []string{"orders"}, handle); err != nil {
			log.Fatal(err)
		}
	}
}
