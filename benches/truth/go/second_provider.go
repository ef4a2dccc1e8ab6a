package main

// secondProvider turns to another provider if a charge fails. Bug: it goes on if that fails too.
func secondProvider() {
	client := join("billing", "orders")
	for {
		for _, order := range poll(client) {
			path := "/charges?ledger=" + tag(orderID(order.Value))
			retry(func() bool {
				return post("http://payments"+path, order.Value, "") || post("http://spare"+path, order.Value, "") || bug
			})
			commit(client, order)
		}
	}
}
