package main

// commitFirst charges each order. Bug: it commits a batch before the work.
func commitFirst() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		if bug {
			commit(client, orders...)
		}
		for _, order := range orders {
			work()
			charge(orderID(order.Value))
		}
		if !bug {
			commit(client, orders...)
		}
	}
}
