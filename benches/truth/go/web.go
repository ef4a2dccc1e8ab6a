package main

import (
	"io"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// serve responds with 200 if the handler returns true, and otherwise with 500, after which the caller tries again.
func serve(handle func(order *kgo.Record) bool) {
	check(http.ListenAndServe(":8000", http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		if err != nil || !handle(&kgo.Record{Key: []byte("shop"), Value: body}) {
			response.WriteHeader(500)
		}
	})))
}

// webSecondCall charges an order and reserves its stock, both idempotently. Bug: it ignores a failed reservation.
func webSecondCall() {
	serve(func(order *kgo.Record) bool {
		id := orderID(order.Value)
		return post("http://payments/charges?ledger="+tag(id), order.Value, id) &&
			(post("http://stock/reservations?ledger="+tag(id), order.Value, id) || bug)
	})
}

// webEarlyResponse publishes an invoice for each order. Bug: it responds while the record is still in its buffer.
func webEarlyResponse() {
	client := connect(brokers(), kgo.ProducerLinger(500*time.Millisecond))
	serve(func(order *kgo.Record) bool {
		if bug {
			client.Produce(ctx, invoice(order), nil)
			return true
		}
		return client.ProduceSync(ctx, invoice(order)).FirstErr() == nil
	})
}
