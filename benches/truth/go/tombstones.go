package main

// tombstones stores the latest order of each customer, until a tombstone deletes it. Bug: it does not retry a deletion.
func tombstones() {
	client := joinWithFetchLedger()
	for {
		orders := poll(client)
		for _, order := range orders {
			retry(func() bool { return storeOrder(order) || (bug && order.Value == nil) })
		}
		commit(client, orders...)
	}
}
