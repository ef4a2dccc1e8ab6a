package main

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// batchLine stores eight rows at a time, or fewer after 90 idle seconds. Bug: it commits rows that are only buffered.
func batchLine() {
	client := join("billing", "orders")
	var buffer []*kgo.Record
	for {
		timeout, cancel := context.WithTimeout(ctx, 90*time.Second)
		orders := received(client, client.PollRecords(timeout, 5))
		idle := timeout.Err() != nil
		cancel()
		buffer = append(buffer, orders...)
		if bug {
			commit(client, orders...)
		}
		if len(buffer) >= 8 || (idle && len(buffer) > 0) {
			work()
			var ids []string
			for _, order := range buffer {
				ids = append(ids, orderID(order.Value))
			}
			ledger("did", "billing", strings.Join(ids, ","))
			fmt.Printf("stored [%s]\n", strings.Join(ids, ", "))
			// Committing the buffer itself would rewind a partition that has moved to another member.
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				log.Print("commit failed: ", err)
			}
			buffer = nil
		}
	}
}
