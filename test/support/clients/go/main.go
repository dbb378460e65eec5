// A program that reads a stream with nats.go and its default options, and prints each message.
// Arguments: the server's URL, the kind of reader, the stream or bucket, and the consumer.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func show(data []byte) { fmt.Printf("%s\n", data) }

func work(message jetstream.Msg) {
	show(message.Data())
	message.Ack()
}

func main() {
	url, kind, stream, consumer := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	ctx := context.Background()
	js := must(jetstream.New(must(nats.Connect(url))))
	switch kind {
	case "consume":
		must(must(js.Consumer(ctx, stream, consumer)).Consume(work))
	case "fetch":
		from := must(js.Consumer(ctx, stream, consumer))
		go func() {
			for ; ; time.Sleep(20 * time.Millisecond) {
				if batch, err := from.Fetch(100); err == nil {
					for message := range batch.Messages() {
						work(message)
					}
				}
			}
		}()
	case "ordered":
		ordered := must(js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{}))
		must(ordered.Consume(func(message jetstream.Msg) { show(message.Data()) }))
	case "watch":
		watcher := must(must(js.KeyValue(ctx, stream)).WatchAll(ctx))
		go func() {
			for entry := range watcher.Updates() {
				if entry != nil {
					show(entry.Value())
				}
			}
		}()
	}
	fmt.Println("ready")
	// It ends with the test that has started it.
	io.Copy(io.Discard, os.Stdin)
}
