// Command late runs the service that its argument names. BUG=yes switches that service's bug on.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

var (
	bug     = os.Getenv("BUG") == "yes"
	brokers = strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	web     = &http.Client{Timeout: 5 * time.Second}
)

var services = map[string]func(){
	"cancelled-call":     cancelledCall,
	"cooperative-buffer": cooperativeBuffer,
	"newest-offset":      newestOffset,
	"paused-partition":   pausedPartition,
	"unread-errors":      unreadErrors,
}

func main() {
	if len(os.Args) != 2 || services[os.Args[1]] == nil {
		log.Fatal("usage: late SERVICE")
	}
	services[os.Args[1]]()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// post returns nil only if the service has accepted the body.
func post(ctx context.Context, url string, body []byte) error {
	request := must(http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	response, err := web.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

// postUntilAccepted retries every failure. It returns an error only if ctx ends first.
func postUntilAccepted(ctx context.Context, url string, body []byte) error {
	for {
		err := post(ctx, url, body)
		if err == nil {
			return nil
		}
		log.Print(err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}
