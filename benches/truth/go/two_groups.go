package main

import (
	"time"
)

// twoGroups charges orders in one group, and counts them in another. Bug: billing commits before the work.
func twoGroups() {
	go func() {
		client := join("statistics", "orders")
		for {
			orders := poll(client)
			time.Sleep(50 * time.Millisecond)
			commit(client, orders...)
		}
	}()
	commitFirst()
}
