package site

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const trickleTopology = `version: 1
agents:
  trickle:
    channels:
      in: {type: topic, topic: trickle}
    sinks:
      inserts: {type: http, channel: in, batchFormat: lines, endpoint: "http://%s/"}
`

// readerTopology names no consumer group. Two of it on one topic must each get all records.
const readerTopology = `version: 1
agents:
  %s:
    sources:
      in: {type: kafka, channels: [queue], kafka: {bootstrap.servers: "this-node:9092", topics: trickle, consumer.auto.offset.reset: earliest}}
    channels:
      queue: {type: memory, capacity: 1000, transactionCapacity: 1000}
    sinks:
      inserts: {type: http, channel: queue, batchFormat: lines, endpoint: "http://%s/"}
`

// trickle is an HTTP server that gets a slow topic from a sink with default settings.
type trickle struct {
	name    string
	began   time.Time
	written *atomic.Int64

	mu       sync.Mutex
	requests int
	numbers  map[int64]bool
}

func startTrickle(s *site) workload {
	written := new(atomic.Int64)
	inserts := serveTrickle(s, "trickle", written, func(address string) string { return fmt.Sprintf(trickleTopology, address) })
	var readers []*trickle
	if s.initial == s.current { // the last release puts both into one group
		for _, name := range []string{"archive-reader", "billing-reader"} {
			readers = append(readers, serveTrickle(s, name, written, func(address string) string { return fmt.Sprintf(readerTopology, name, address) }))
		}
	}
	producer := s.cluster.connect(s.readers.ctx, kgo.DefaultProduceTopic("trickle"))
	s.writers.every(100*time.Millisecond, func(round int) {
		s.check("produce to the trickle", produce(s.ctx, producer, kgo.StringRecord(fmt.Sprint(round))))
		written.Add(1)
	})
	verify := func(context.Context) error {
		err := errors.Join(inserts.checkRequests(), inserts.checkEvents())
		for _, reader := range readers {
			err = errors.Join(err, reader.checkEvents())
		}
		return err
	}
	return workload{name: "trickle", drain: func(ctx context.Context) error { return eventually(ctx, verify) }, verify: verify}
}

// serveTrickle starts a server, and deploys the topology that sends the topic there. Its agent has its name.
func serveTrickle(s *site, name string, written *atomic.Int64, topology func(address string) string) *trickle {
	x := &trickle{name: name, began: time.Now(), written: written, numbers: map[int64]bool{}}
	listener, err := new(net.ListenConfig).Listen(s.ctx, "tcp", s.cluster.machines.Addr(testMachine)+":0")
	s.must("listen for "+name, err)
	server := &http.Server{Handler: x, ReadHeaderTimeout: requestMax}
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	s.cluster.must("acl", "allow", "agent-"+name, "read", "--topic", "trickle")
	s.must("deploy "+name, deploy(s, name, topology(listener.Addr().String())))
	return x
}

func (x *trickle) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the sender is gone
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.requests++
	for line := range strings.FieldsSeq(string(body)) {
		if number, err := strconv.ParseInt(line, 10, 64); err == nil {
			x.numbers[number] = true
		}
	}
}

// checkRequests allows twice the request a second that is the default, for the quick batches after each
// restart or quiet spell. A slow machine only makes fewer.
func (x *trickle) checkRequests() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if most := 2 * int(time.Since(x.began).Seconds()); x.requests > most {
		return fmt.Errorf("a trickle of %d events took %d requests, want at most %d", len(x.numbers), x.requests, most)
	}
	return nil
}

func (x *trickle) checkEvents() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return sameSequence("events of "+x.name, slices.Sorted(maps.Keys(x.numbers)), upTo(x.written.Load()))
}
