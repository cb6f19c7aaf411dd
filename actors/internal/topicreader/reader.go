// Package topicreader reads a topic of the own cluster for one sink, which may move
// between nodes. It is the content of a channel of type topic.
//
// The read positions and the sink's state are committed in one record of a
// replicated state topic (journal.go), so nothing depends on a node's disk. A
// [Session] is one owner's turn; opening it fences all earlier ones. Records are
// not kept once they are delivered: the next Session reads them again from the
// committed positions.
package topicreader

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
)

// Config describes a Reader.
type Config struct {
	// Topic is a name or a pattern: see package topicpattern.
	Topic string
	// StateTopic is created on first use, with the replication factor of Topic.
	StateTopic string
	// Group is the consumer group that mirrors the committed positions, so that lag
	// shows in the usual tools, and compaction keeps the tombstones that follow. The channel never goes by them.
	Group string
	// Latest makes the first Session on a topic start at its end, not at its start.
	Latest bool
	// Lineage returns the cluster's. It may be nil.
	Lineage func() lineage.Lineage
	Fields  recordfield.Wanted
	// Options say how to connect.
	Options []kgo.Opt
	Log     *slog.Logger
}

func (c *Config) lineage() lineage.Lineage {
	if c.Lineage == nil {
		return lineage.Founded("")
	}
	return c.Lineage()
}

func (c *Config) isPattern() bool { return topicpattern.Is(c.Topic) }

// Reader outlives its Sessions and keeps their statistics. It is safe for concurrent use.
type Reader struct {
	cfg Config
	// stored is the last stamp that a Session has put into the lake, or nil.
	stored atomic.Pointer[checkpoint.Stamp]

	mu        sync.Mutex
	stats     Stats
	notBefore time.Time // of the next Session, after one was fenced
}

// Stats describe a Reader at one moment.
type Stats struct {
	Lag             int64           // offsets between the committed positions and the partitions' ends
	Delivered, Dead int64           // committed records
	Problem         *health.Problem // why the topic cannot be read; nil if it can
	Skipped         string          // the latest records that were deleted or broken, and so not delivered
}

// New prepares a Reader. It does not connect.
func New(cfg Config) *Reader { return &Reader{cfg: cfg} }

// Stats returns the current statistics.
func (r *Reader) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stats
}

// noteDeleted reports offsets that retention has deleted before they were delivered.
func (r *Reader) noteDeleted(topic string, partition int32, from, to int64) {
	r.cfg.Log.Error("records were deleted before they were delivered; raise the topic's retention",
		"topic", topic, "partition", partition, "from", from, "to", to)
	r.update(func(s *Stats) {
		s.Skipped = fmt.Sprintf("offsets %d to %d of partition %d were deleted before they were delivered; raise the retention of topic %s", from, to-1, partition, topic)
	})
}

// noteBroken reports a batch that cannot be decoded.
func (r *Reader) noteBroken(batch fetchguard.Skipped) {
	batch.Log(r.cfg.Log)
	r.update(func(s *Stats) { s.Skipped = batch.String() })
}

func (r *Reader) update(change func(*Stats)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.stats)
}

// report records why the topic cannot be read; nil clears it.
func (r *Reader) report(err error) {
	r.update(func(s *Stats) { s.Problem = health.After(s.Problem, err, time.Now()) })
}

// fencedPause is how long a fenced Reader opens no Session. A node that was paused or
// cut off stops the agent within that time, so it does not fence its successor in turn.
const fencedPause = 15 * time.Second

func (r *Reader) standBack() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notBefore = time.Now().Add(fencedPause)
}

func (r *Reader) standsBack() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.notBefore)
}

// noteStateGap reports that the state topic lacks an entry before offset.
func (r *Reader) noteStateGap(offset int64) {
	const outcome = "reading resumes at the lake's checkpoint or an earlier position, so records can repeat"
	r.cfg.Log.Error("the state topic has lost an entry; "+outcome, "topic", r.cfg.StateTopic, "before", offset)
	r.update(func(s *Stats) {
		s.Skipped = fmt.Sprintf("state topic %s has lost an entry before offset %d; %s", r.cfg.StateTopic, offset, outcome)
	})
}

// Topics is for checkpoint.Topics.
func (s *Session) Topics() (names []string) {
	for _, from := range s.slots.Load().sources {
		names = append(names, from.topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Compacted is for checkpoint.Topics.
func (s *Session) Compacted(ctx context.Context, topic string) (bool, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	all, err := kadm.NewClient(s.client).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return false, err
	}
	described, err := all.On(topic, func(c *kadm.ResourceConfig) error { return c.Err })
	return slices.ContainsFunc(described.Configs, func(c kadm.Config) bool {
		return c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact")
	}), err
}
