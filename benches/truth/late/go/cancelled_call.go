// cancelled-call charges each order through the payment service, and shuts down gracefully on SIGTERM.
//
// The bug: context.Canceled is filtered out as shutdown noise, so a call that SIGTERM interrupts or
// prevents counts as a success. Its order is marked, and the final commit skips it.

package main

import (
	"context"
	"errors"
	"log"
	"os/signal"
	"syscall"
	"time"
)

func cancelledCall() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client := franzConsumer()
	defer client.CloseAllowingRebalance()

	for ctx.Err() == nil {
		for _, record := range poll(ctx, client) {
			err := postUntilAccepted(ctx, "http://payments/charges", record.Value)
			if bug && errors.Is(err, context.Canceled) {
				err = nil
			}
			if err != nil {
				break // Only a shutdown gets here, so nothing later is marked.
			}
			client.MarkCommitRecords(record)
		}
		client.AllowRebalance()
	}

	deadline, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := client.CommitMarkedOffsets(deadline); err != nil {
		log.Print(err)
	}
}
