package main

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keyWorkers processes a batch in parallel, with one worker per key. Bug: it starts one worker per record.
func keyWorkers() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		queues := map[any][]*kgo.Record{}
		for i, order := range orders {
			var worker any = string(order.Key)
			if bug {
				worker = i
			}
			queues[worker] = append(queues[worker], order)
		}
		var workers sync.WaitGroup
		for _, queue := range queues {
			workers.Go(func() {
				for _, order := range queue {
					work()
					charge(orderID(order.Value))
				}
			})
		}
		workers.Wait()
		commit(client, orders...)
	}
}
