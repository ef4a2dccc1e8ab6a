// newest-offset sends a confirmation for each order. It is deployed before the shop opens.
//
// The bug: it keeps sarama's default initial offset, the newest. If a partition is assigned again
// before its first commit, the orders that have not been handled by then are skipped.

package main

import (
	"context"

	"github.com/IBM/sarama"
)

func newestOffset() {
	config := saramaConfig()
	if !bug {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	saramaConsume(config, func(ctx context.Context, order *sarama.ConsumerMessage) error {
		return postUntilAccepted(ctx, "http://mail/confirmations", order.Value)
	})
}
