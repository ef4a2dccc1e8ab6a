package main

// anonymousCalls makes the same call for each order. Bug: it ignores the status of the response.
func anonymousCalls() {
	client := join("billing", "orders")
	for {
		for _, order := range poll(client) {
			retry(func() bool { return post("http://payments/fees", []byte(`{"kind": "handling"}`), "") || bug })
			commit(client, order)
		}
	}
}
