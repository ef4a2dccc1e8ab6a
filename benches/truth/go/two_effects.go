package main

// twoEffects charges each order and writes its invoice. Bug: it commits between the two.
func twoEffects() {
	client := join("billing", "orders")
	for {
		orders := poll(client)
		for _, order := range orders {
			charge(orderID(order.Value))
		}
		if bug {
			commit(client, orders...)
		}
		for _, order := range orders {
			work()
			check(client.ProduceSync(ctx, invoice(order)).FirstErr())
		}
		commit(client, orders...)
	}
}
