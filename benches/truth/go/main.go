// The services in Go. The first argument selects one, and BUG=yes switches its bug on.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var services = map[string]func(){
	"anonymous-calls":    anonymousCalls,
	"auditor":            auditor,
	"batch-call":         batchCall,
	"batch-line":         batchLine,
	"binary-mirror":      binaryMirror,
	"binary-shop":        binaryShop,
	"commit-first":       commitFirst,
	"dead-letter":        deadLetter,
	"failed-result":      failedResult,
	"file-lines":         fileLines,
	"filter":             filter,
	"http-retry":         httpRetry,
	"inbox":              inbox,
	"key-workers":        keyWorkers,
	"line-items":         lineItems,
	"outbox":             outbox,
	"own-resend":         ownResend,
	"protobuf":           protobuf,
	"protobuf-shop":      protobufShop,
	"repeated-increment": repeatedIncrement,
	"retry-topic":        retryTopic,
	"running-total":      runningTotal,
	"save-delete-save":   saveDeleteSave,
	"second-provider":    secondProvider,
	"slow-handler":       slowHandler,
	"tombstones":         tombstones,
	"topic-ack":          topicAck,
	"totals-file":        totalsFile,
	"totals-put":         totalsPut,
	"transactions":       transactions,
	"two-effects":        twoEffects,
	"two-groups":         twoGroups,
	"unsafe-retries":     unsafeRetries,
	"upsert":             upsert,
	"web-early-response": webEarlyResponse,
	"web-second-call":    webSecondCall,
	"write-behind":       writeBehind,
}

var (
	ctx = context.Background()
	bug = os.Getenv("BUG") == "yes"
	web = &http.Client{Timeout: 2 * time.Second}
)

func main() {
	services[os.Args[1]]()
}

// ledger writes one unbuffered line of the ground truth. ledger.py lists the entries.
func ledger(fields ...any) {
	fmt.Fprintln(os.Stderr, append([]any{"LEDGER"}, fields...)...)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// flush makes files, and the entries of directories, survive a power loss.
func flush(paths ...string) {
	for _, path := range paths {
		file, err := os.Open(path)
		check(err)
		check(file.Sync())
		check(file.Close())
	}
}

// work takes as long as a database would.
func work() {
	time.Sleep(time.Duration(100+rand.IntN(200)) * time.Millisecond)
}

func brokers() kgo.Opt {
	return kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...)
}

func groupOptions(group string, topics ...string) []kgo.Opt {
	return []kgo.Opt{
		brokers(),
		kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topics...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(6 * time.Second),
		kgo.HeartbeatInterval(2 * time.Second),
		kgo.RebalanceTimeout(10 * time.Second),
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(options...)
	check(err)
	return client
}

// join returns a member of a group that commits by hand.
func join(group string, topics ...string) *kgo.Client {
	return connect(append(groupOptions(group, topics...), kgo.DisableAutoCommit())...)
}

func poll(client *kgo.Client) []*kgo.Record {
	return received(client, client.PollRecords(ctx, 5))
}

// pollBriefly returns no records after two idle seconds.
func pollBriefly(client *kgo.Client) []*kgo.Record {
	timeout, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return received(client, client.PollRecords(timeout, 5))
}

func received(client *kgo.Client, fetches kgo.Fetches) []*kgo.Record {
	records := fetches.Records()
	for _, record := range records {
		ledger("got", client.OptValue(kgo.ConsumerGroup), record.Topic, record.Partition, record.Offset)
	}
	return slices.DeleteFunc(records, isMalformed)
}

// isMalformed is true for a plain word, which is in none of the benchmark's formats.
func isMalformed(record *kgo.Record) bool {
	return len(record.Value) > 0 && len(bytes.Trim(record.Value, "abcdefghijklmnopqrstuvwxyz_")) == 0
}

func commit(client *kgo.Client, records ...*kgo.Record) {
	if err := client.CommitRecords(ctx, records...); err != nil {
		log.Print("commit failed: ", err)
	}
}

// recordID also names a failed result, and a tombstone. No key has two tombstones.
func recordID(record *kgo.Record) string {
	if record.Value == nil {
		return "tombstone:" + string(record.Key)
	}
	if bytes.Contains(record.Value, []byte(`"status": "failed"`)) {
		return orderID(record.Value) + "/failed"
	}
	return orderID(record.Value)
}

// orderID decodes every format of order and invoice that the benchmark uses.
func orderID(value []byte) string {
	switch value[0] {
	case '{':
		var fields struct{ ID, Order json.RawMessage }
		check(json.Unmarshal(value, &fields))
		if fields.Order != nil {
			return strings.Trim(string(fields.Order), `"`)
		}
		return strings.Trim(string(fields.ID), `"`)
	case protobufID:
		return string(value[2 : 2+value[1]])
	case binaryMagic:
		return strconv.Itoa(int(decodeBinary(value).ID))
	}
	return string(value)
}

// number returns 17 for the ids 17 and order-17.
func number(id string) int {
	n, err := strconv.Atoi(strings.TrimPrefix(id, "order-"))
	check(err)
	return n
}

func charge(id string) {
	ledger("did", "billing", id)
	fmt.Println("charged", id)
}

func invoice(order *kgo.Record) *kgo.Record {
	id, err := json.Marshal(orderID(order.Value))
	check(err)
	value := fmt.Sprintf(`{"order": %s, "status": "invoiced"}`, id)
	return &kgo.Record{Topic: "invoices", Key: order.Key, Value: []byte(value)}
}

// post returns true if the service accepted the request.
func post(url string, body []byte, idempotencyKey string) bool {
	request, err := http.NewRequest("POST", url, bytes.NewReader(body))
	check(err)
	if idempotencyKey != "" {
		request.Header.Set("X-Request-Id", idempotencyKey)
	}
	return succeeded(web.Do(request))
}

// lookUp reads from a service. It changes nothing, and fails only because of a fault, so never in a serial run.
func lookUp() bool {
	return succeeded(web.Get("http://rates/today"))
}

func succeeded(response *http.Response, err error) bool {
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode < 300
}

// retry repeats an attempt until it succeeds.
func retry(attempt func() bool) {
	for !attempt() {
		time.Sleep(200 * time.Millisecond)
	}
}

// tag encodes ids for the service's access log, in a form that does not help Retrial to identify the records.
func tag(ids string) string {
	return fmt.Sprintf("x%x", ids)
}
