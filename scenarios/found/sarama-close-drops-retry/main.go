// Shop sends two orders and closes its producer, which must flush the second.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	producer, err := sarama.NewAsyncProducer(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","), sarama.NewConfig())
	if err != nil {
		log.Fatal(err)
	}
	for i := range 2 {
		time.Sleep(time.Second)
		order := fmt.Sprintf("order-%d", i)
		producer.Input() <- &sarama.ProducerMessage{Topic: "orders", Value: sarama.StringEncoder(order)}
		fmt.Println("queued", order)
	}
	if os.Getenv("WAIT") != "" {
		time.Sleep(time.Second)
	}
	if failures, ok := producer.Close().(sarama.ProducerErrors); ok {
		for _, failure := range failures {
			log.Print(failure.Msg.Value, " failed: ", failure.Err)
		}
	}
}
