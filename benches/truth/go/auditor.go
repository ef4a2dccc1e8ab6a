package main

import (
	"encoding/json"
	"os"
)

// auditor writes every committed record of its topics to the ledger. No fault is injected into it.
func auditor() {
	client := join("auditor", os.Args[2:]...)
	for {
		records := client.PollFetches(ctx).Records()
		for _, record := range records {
			ledger("log", record.Topic, record.Partition, record.Offset, recordID(record), string(record.Key))
			if record.Topic == "balances" {
				var fields struct{ Total int64 }
				check(json.Unmarshal(record.Value, &fields))
				ledger("published", recordID(record), fields.Total)
			}
		}
		commit(client, records...)
	}
}
