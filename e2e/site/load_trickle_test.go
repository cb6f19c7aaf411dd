package site

import (
	"context"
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

// trickle is an HTTP server that gets a slow topic from a sink with default settings.
type trickle struct {
	began   time.Time
	written atomic.Int64

	mu       sync.Mutex
	requests int
	numbers  map[int64]bool
}

func startTrickle(s *site) workload {
	x := &trickle{began: time.Now(), numbers: map[int64]bool{}}
	listener, err := new(net.ListenConfig).Listen(s.ctx, "tcp", s.cluster.machines.Addr(testMachine)+":0")
	s.must("listen for the trickle", err)
	server := &http.Server{Handler: x, ReadHeaderTimeout: requestMax}
	go func() { _ = server.Serve(listener) }()
	s.t.Cleanup(func() { _ = server.Close() })
	s.cluster.must("acl", "allow", "agent-trickle", "read", "--topic", "trickle")
	s.must("deploy the trickle", deploy(s, "trickle", fmt.Sprintf(trickleTopology, listener.Addr())))
	producer := s.cluster.connect(s.readers.ctx, kgo.DefaultProduceTopic("trickle"))
	s.writers.every(100*time.Millisecond, func(round int) {
		s.check("produce to the trickle", produce(s.ctx, producer, kgo.StringRecord(fmt.Sprint(round))))
		x.written.Add(1)
	})
	return workload{name: "trickle", drain: func(ctx context.Context) error { return eventually(ctx, x.verify) }, verify: x.verify}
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

// verify allows twice the request a second that is the default, for the quick batches after each
// restart or quiet spell. A slow machine only makes fewer.
func (x *trickle) verify(context.Context) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if most := 2 * int(time.Since(x.began).Seconds()); x.requests > most {
		return fmt.Errorf("a trickle of %d events took %d requests, want at most %d", len(x.numbers), x.requests, most)
	}
	return sameSequence("events of the trickle", slices.Sorted(maps.Keys(x.numbers)), upTo(x.written.Load()))
}
