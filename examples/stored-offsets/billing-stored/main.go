// Billing adds each payment to the balance of its account, and stores the next offset in the same transaction.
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

// It changes no row if the payment is already included, as it is after a crash, or if another member was faster.
const advance = `insert into offsets values ($1, $2::bigint + 1)
	on conflict (partition) do update set next = excluded.next where offsets.next < excluded.next`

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
				advanced, err := tx.Exec(ctx, advance, payment.Partition, payment.Offset)
				if err != nil || advanced.RowsAffected() == 0 {
					return err
				}
				_, err = tx.Exec(ctx, credit, string(payment.Key), string(payment.Value))
				return err
			}))
		})
		// Kafka's offsets are now only a place to resume from. They may lag behind those in the database.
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
