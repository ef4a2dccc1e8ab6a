// Survey runs one Kafka client library in one role: survey LIBRARY ROLE.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

var brokers = strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")

// Each program returns after SIGTERM has cancelled its context.
var programs = map[string]func(context.Context){
	"franz-go consumer":          franzConsumer,
	"franz-go producer":          franzProducer,
	"franz-go pipeline":          franzPipeline,
	"franz-go aborting":          franzPipeline,
	"sarama consumer":            saramaConsumer,
	"sarama producer":            saramaProducer,
	"sarama idempotent":          saramaIdempotent,
	"sarama pipeline":            saramaPipeline,
	"sarama aborting":            saramaPipeline,
	"kafka-go consumer":          kafkaGoConsumer,
	"kafka-go producer":          kafkaGoProducer,
	"kafka-go-explicit consumer": kafkaGoExplicitConsumer,
	"kafka-go-explicit producer": kafkaGoExplicitProducer,
	"watermill consumer":         watermillConsumer,
	"watermill producer":         watermillProducer,
}

func main() {
	program := programs[strings.Join(os.Args[1:], " ")]
	if program == nil {
		log.Fatal("usage: survey LIBRARY ROLE")
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	program(ctx)
}

func work() {
	time.Sleep(100 * time.Millisecond)
}

func shouldAbort() bool {
	return os.Args[2] == "aborting" && rand.N(2) == 0
}

// waitBeforeAbort leaves a record queued, in flight or acknowledged.
func waitBeforeAbort() {
	time.Sleep(time.Millisecond + rand.N(59*time.Millisecond))
}

func charge(value []byte) {
	work()
	fmt.Printf("charged %s\n", value)
}

// placeOrders sends 40 records, one every 100 ms and every tenth pair back to back.
func placeOrders(ctx context.Context, send func(key, value []byte)) {
	run := rand.Uint32()
	for i := 0; i < 40 && ctx.Err() == nil; i++ {
		send(fmt.Appendf(nil, "customer-%d", i%5), fmt.Appendf(nil, "order-%08x-%d", run, i))
		if i%10 != 8 {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func report(value []byte, err error) {
	if err != nil {
		log.Printf("failed to send %s: %v", value, err)
		return
	}
	fmt.Printf("confirmed %s\n", value)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
