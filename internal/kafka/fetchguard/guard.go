// Package fetchguard protects a franz-go consumer from broken batches and
// decompression bombs, whichever broker serves them. It is shared by sluice's
// own readers and is not meant for embedders.
//
// Left alone, franz-go stops a partition at invalid compressed data, fetches a
// batch of junk records for ever without an error, and decompresses a whole
// response at once. It has no hook that sees a batch before it is decoded, so the
// guard sits on the connection. It replaces a broken batch by an empty one with
// the same offsets, as compaction would, and shortens a response that expands too
// far; the client fetches the rest next.
package fetchguard

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Skipped is a batch that the consumer does not get.
type Skipped struct {
	Topic       string
	Partition   int32
	First, Last int64 // offsets
	Err         error
}

func (s Skipped) String() string {
	return fmt.Sprintf("skipped a broken batch of %q, partition %d, offsets %d to %d: %v", s.Topic, s.Partition, s.First, s.Last, s.Err)
}

// Log writes s as a warning.
func (s Skipped) Log(log *slog.Logger) {
	log.Warn("skipped a broken batch", "topic", s.Topic, "partition", s.Partition, "first_offset", s.First, "last_offset", s.Last, "err", s.Err)
}

// Guard checks the fetch responses of one or more clients of the same cluster.
type Guard struct {
	report func(Skipped)

	mu         sync.Mutex
	names      map[[16]byte]string // of topics, from Metadata responses
	partitions map[partition]*history
	turn       int
}

// New returns a guard that tells report of each batch it skips. Calls of report
// do not overlap; they hold up fetching.
func New(report func(Skipped)) *Guard {
	return &Guard{report: report, names: map[[16]byte]string{}, partitions: map[partition]*history{}}
}

// Options returns options with the guard added. They must say how to connect,
// but not yet what to consume; no dialer may be added to the result.
func (g *Guard) Options(options []kgo.Opt) ([]kgo.Opt, error) {
	// Only a client can tell which dialer its options amount to. This one never connects.
	probe, err := kgo.NewClient(append(slices.Clone(options), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	defer probe.Close()
	dial, ok := probe.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	if !ok {
		return nil, fmt.Errorf("the Kafka client's dialer is a %T", probe.OptValue(kgo.Dialer))
	}
	guarded := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &conn{Conn: c, guard: g, asked: map[int32]request{}}, nil
	}
	// dial does the TLS handshake, and franz-go refuses both options together.
	return slices.Clip(append(slices.Clone(options), kgo.DialTLSConfig(nil), kgo.Dialer(guarded))), nil
}

// partition is named by topic or, from Fetch v13 on, by topic id.
type partition struct {
	topic string
	id    [16]byte
	index int32
}

// history is what is remembered of a partition with broken batches.
type history struct {
	from, to int64 // the offsets from the first to the last batch that was reported
	suspect  int64 // the offset of a batch with a wrong CRC
	sighted  int   // how often in a row
}

func (g *Guard) historyOf(p partition) *history {
	if g.partitions[p] == nil {
		g.partitions[p] = &history{from: -1, to: -1}
	}
	return g.partitions[p]
}

// skip reports a batch, unless it is being fetched again.
func (g *Guard) skip(p partition, first, last int64, why error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.historyOf(p)
	if h.from <= first && first <= h.to {
		return
	}
	if h.from < 0 || first < h.from {
		h.from = first
	}
	h.to = first
	g.report(Skipped{cmp.Or(p.topic, g.names[p.id]), p.index, first, last, why})
}

// crcAttempts is how often a batch with a wrong CRC is fetched before it counts
// as damaged in the log rather than on its way.
const crcAttempts = 3

// persists counts a sighting of a wrong CRC and reports whether it is the last.
func (g *Guard) persists(p partition, offset int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.historyOf(p)
	if h.suspect != offset {
		h.suspect, h.sighted = offset, 0
	}
	h.sighted++
	return h.sighted >= crcAttempts
}
