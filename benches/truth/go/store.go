package main

import (
	"bytes"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
)

// store makes one attempt to put a customer's entry, or without a body to delete it. A tag would change the address of
// the entry, so the ledger is told beforehand. There is no timeout, so that a process has one request on its way at most.
func store(key, body []byte, meaning any) bool {
	method := "PUT"
	if body == nil {
		method = "DELETE"
	}
	request, err := http.NewRequest(method, "http://search/customers/"+string(key), bytes.NewReader(body))
	check(err)
	ledger("storing", method, string(key), meaning)
	return succeeded(http.DefaultClient.Do(request))
}

func storeOrder(order *kgo.Record) bool {
	return store(order.Key, order.Value, recordID(order))
}

// fetchLedger notes when a record reaches the client. A zombie may take it from the client's buffer much later.
type fetchLedger struct{}

func (fetchLedger) OnFetchRecordBuffered(record *kgo.Record) {
	ledger("fetched", recordID(record))
}

func joinWithFetchLedger() *kgo.Client {
	return connect(append(groupOptions("billing", "orders"), kgo.DisableAutoCommit(), kgo.WithHooks(fetchLedger{}))...)
}
