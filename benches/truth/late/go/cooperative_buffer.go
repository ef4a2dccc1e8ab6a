// cooperative-buffer collects orders, and uploads them to a warehouse every three seconds.
//
// The bug: a rebalance discards the whole buffer. That was right for the eager protocol, which reads
// every partition again from its committed offset. With the cooperative protocol, the partitions
// that stay keep their position, so their buffered orders are lost.

package main

import (
	"context"
	"encoding/json"
	"log"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func cooperativeBuffer() {
	var mutex sync.Mutex
	var buffer []*kgo.Record

	discard := func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		mutex.Lock()
		defer mutex.Unlock()
		buffer = slices.DeleteFunc(buffer, func(record *kgo.Record) bool {
			return bug || slices.Contains(revoked[record.Topic], record.Partition)
		})
	}
	client := franzConsumer(kgo.Balancers(kgo.CooperativeStickyBalancer()),
		kgo.OnPartitionsRevoked(discard), kgo.OnPartitionsLost(discard))

	ctx := context.Background()
	due := time.Now()
	for {
		records := poll(ctx, client)
		mutex.Lock()
		buffer = append(buffer, records...)
		if len(buffer) > 0 && time.Now().After(due) {
			if err := upload(ctx, buffer); err != nil {
				log.Print(err)
			} else {
				client.MarkCommitRecords(buffer...)
				buffer = nil
			}
			due = time.Now().Add(3 * time.Second)
		}
		mutex.Unlock()
		client.AllowRebalance()
	}
}

func upload(ctx context.Context, records []*kgo.Record) error {
	var orders []json.RawMessage
	for _, record := range records {
		orders = append(orders, record.Value)
	}
	return post(ctx, "http://warehouse/batches", must(json.Marshal(orders)))
}
