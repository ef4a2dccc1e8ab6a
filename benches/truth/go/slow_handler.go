package main

import (
	"log"
	"time"
)

// slowHandler needs 100 seconds for a few orders if a lookup fails. Bug: it skips them after 20 seconds.
func slowHandler() {
	client := join("billing", "orders")
	for {
		for _, order := range poll(client) {
			id := orderID(order.Value)
			switch {
			case lookUp() || number(id)%10 != 9:
				charge(id)
			case bug:
				time.Sleep(20 * time.Second)
				log.Print("timeout: not charged ", id)
			default:
				time.Sleep(100 * time.Second)
				charge(id)
			}
			commit(client, order)
		}
	}
}
