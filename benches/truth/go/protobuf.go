package main

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The tags of: message Order { string id = 1; uint64 cents = 2; }
const (
	protobufID    = 0x0a
	protobufCents = 0x10
)

func protobufShop() {
	sendOrders(connect(brokers()), func(n int) []byte {
		id := fmt.Sprint("order-", n)
		value := append([]byte{protobufID, byte(len(id))}, id...)
		return binary.AppendUvarint(append(value, protobufCents), uint64(n*977))
	})
}

// protobuf charges orders in Protocol Buffers. Bug: greedy auto-commit covers records that are still in work.
func protobuf() {
	options := append(groupOptions("billing", "orders"), kgo.AutoCommitInterval(200*time.Millisecond))
	if bug {
		options = append(options, kgo.GreedyAutoCommit())
	}
	client := connect(options...)
	for {
		for _, order := range poll(client) {
			work()
			charge(orderID(order.Value))
		}
	}
}
