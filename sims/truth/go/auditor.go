package main

import (
	"os"
)

// auditor writes every committed record of its topics to the ledger. No fault is injected into it.
func auditor() {
	client := join("auditor", os.Args[2:]...)
	for {
		records := client.PollFetches(ctx).Records()
		for _, record := range records {
			ledger("log", record.Topic, record.Partition, record.Offset, recordID(record), string(record.Key))
		}
		commit(client, records...)
	}
}
