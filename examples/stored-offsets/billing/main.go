// Billing adds each payment to the balance of its account, and then commits the offsets in Kafka.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

const credit = `insert into balances values ($1, $2::text::bigint)
	on conflict (account) do update set cents = balances.cents + excluded.cents`

func main() {
	ctx := context.Background()
	db, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	check(err)
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("payments"),
		kgo.SessionTimeout(10*time.Second),
		kgo.DisableAutoCommit(),
	)
	check(err)
	for {
		client.PollFetches(ctx).EachRecord(func(payment *kgo.Record) {
			check(pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, credit, string(payment.Key), string(payment.Value))
				return err
			}))
		})
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			log.Print(err)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
