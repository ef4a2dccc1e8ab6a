// paused-partition charges each order. While the payment service fails, it pauses the order's
// partition, and retries the partition's backlog after each poll.
//
// The bug: a rebalance drops the backlog of a revoked partition, but does not resume it. In franz-go
// a pause outlives the assignment, so the partition is never read again if it returns to this member.

package main

import (
	"context"
	"log"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

func pausedPartition() {
	var mutex sync.Mutex
	backlog := map[int32][]*kgo.Record{}

	release := func(_ context.Context, client *kgo.Client, revoked map[string][]int32) {
		mutex.Lock()
		defer mutex.Unlock()
		for _, partition := range revoked["orders"] {
			delete(backlog, partition)
		}
		if !bug {
			client.ResumeFetchPartitions(revoked)
		}
	}
	client := franzConsumer(kgo.Balancers(kgo.RangeBalancer()),
		kgo.OnPartitionsRevoked(release), kgo.OnPartitionsLost(release))

	ctx := context.Background()
	for {
		records := poll(ctx, client)
		mutex.Lock()
		for _, record := range records {
			backlog[record.Partition] = append(backlog[record.Partition], record)
		}
		for _, partition := range slices.Sorted(maps.Keys(backlog)) {
			selection := map[string][]int32{"orders": {partition}}
			backlog[partition] = chargeInOrder(ctx, client, backlog[partition])
			if len(backlog[partition]) > 0 {
				client.PauseFetchPartitions(selection)
			} else {
				delete(backlog, partition)
				client.ResumeFetchPartitions(selection)
			}
		}
		mutex.Unlock()
		client.AllowRebalance()
	}
}

// chargeInOrder stops at the first failure, and returns the records that remain.
func chargeInOrder(ctx context.Context, client *kgo.Client, records []*kgo.Record) []*kgo.Record {
	for i, record := range records {
		if err := post(ctx, "http://payments/charges", record.Value); err != nil {
			log.Print(err)
			return records[i:]
		}
		client.MarkCommitRecords(record)
	}
	return nil
}
