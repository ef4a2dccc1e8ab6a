// kafka-go 0.4.51: a member commits for a partition that it has lost. The control commits before the rebalance.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, name, broker, control := context.Background(), rand.Text(), "localhost:9092", len(os.Args) > 1
	member := func(id string) *kafka.Reader { // The highest id gets the partition.
		return kafka.NewReader(kafka.ReaderConfig{Brokers: []string{broker}, GroupID: name, Topic: name, Dialer: &kafka.Dialer{ClientID: id}})
	}
	must(must(kafka.DialLeader(ctx, "tcp", broker, name, 0)).WriteMessages(make([]kafka.Message, 10)...))
	slow := member("a")
	first := must(slow.FetchMessage(ctx))
	if control {
		must(0, slow.CommitMessages(ctx, first))
	}
	for owner := member("b"); must(owner.ReadMessage(ctx)).Offset < 9; {
	}
	time.Sleep(time.Second)
	if !control {
		must(0, slow.CommitMessages(ctx, first))
	}
	request := kafka.OffsetFetchRequest{Addr: kafka.TCP(broker), GroupID: name, Topics: map[string][]int{name: {0}}}
	fmt.Println("committed offset", must(new(kafka.Client).OffsetFetch(ctx, &request)).Topics[name][0].CommittedOffset)
}
