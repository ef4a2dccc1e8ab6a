package main

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"
)

const binaryMagic = 0

// binaryOrder has no text in it.
type binaryOrder struct {
	Magic             byte
	Schema, ID, Cents uint32
}

func decodeBinary(value []byte) (order binaryOrder) {
	_, err := binary.Decode(value, binary.BigEndian, &order)
	check(err)
	return order
}

func binaryShop() {
	sendOrders(connect(brokers()), func(n int) []byte {
		value, err := binary.Append(nil, binary.BigEndian, binaryOrder{binaryMagic, 7, uint32(n), uint32(n * 977)})
		check(err)
		return value
	})
}

// binaryMirror copies each order to an archive topic. Bug: it commits the whole batch after each record.
func binaryMirror() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			work()
			mirrored := &kgo.Record{Topic: "archive", Key: order.Key, Value: order.Value, Headers: order.Headers}
			check(client.ProduceSync(ctx, mirrored).FirstErr())
			if bug {
				commit(client, orders...)
			} else {
				commit(client, order)
			}
		}
	}
}
