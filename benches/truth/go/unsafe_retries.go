package main

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unsafeRetries leaves retries to the client. Bug: idempotence is off, with five requests in flight.
func unsafeRetries() {
	options := []kgo.Opt{brokers(), kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second)}
	if bug {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))
	}
	sendOrders(connect(options...), jsonOrder)
}
