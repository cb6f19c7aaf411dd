package link

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// probeBytes holds the empty batches of the widest gap.
	probeBytes   = 32 << 10
	probesAtOnce = 16
)

// readFork looks at a frozen topic in both clusters. It reads a few batches of each partition.
func (f *failback) readFork(ctx context.Context, m mirror) (forkedTopic, error) {
	theirs := f.s.export.Mirrors[m.Topic]
	t := forkedTopic{
		partitions:       make([]fork, m.partitions),
		sourcePartitions: len(f.source.known[m.Topic].routes),
		suspect:          theirs.Suspect,
		cuts:             m.Cuts,
	}
	if theirs.ID != m.ID {
		t.mismatch = "the source has not copied this topic"
	}
	if topic, ok := f.s.view().Topic(m.Topic); ok {
		m.Configs = topic.Configs
	}
	t.compacted = m.compacted(f.s.Service)
	t.retention = retentionOf(m.config(f.s.Service, "cleanup.policy"), m.config(f.s.Service, "retention.ms"))
	var shared []partition.ID
	for n, id := range partitionsOf(m) {
		r := f.reports[id]
		t.compacted = t.compacted || r.Compacted
		t.partitions[n] = fork{start: r.Start, end: r.End, epoch: r.Epoch, diverged: t.mismatch != ""}
		if t.mismatch != "" {
			continue
		}
		t.partitions[n].stable = offsetAt(theirs.Stable, id.Index)
		t.partitions[n].branch = offsetAt(theirs.Ends, id.Index)
		if n < t.sourcePartitions {
			shared = append(shared, id)
		}
	}
	starts, startErr := f.source.listAll(ctx, logStart, shared)
	ends, endErr := f.source.listAll(ctx, highWatermark, shared)
	if err := cmp.Or(startErr, endErr); err != nil {
		return t, atSource("list offsets", err)
	}
	return t, task.Each(shared, probesAtOnce, func(n int, id partition.ID) error {
		_, release := f.s.Memory.ReserveShare(readBytes)
		defer release()
		t.partitions[n].sourceStart = starts[id]
		return f.probe(ctx, id, &t.partitions[n], ends[id], t.compacted)
	})
}

// retentionOf returns forkedTopic.retention.
func retentionOf(policy, millis string) time.Duration {
	n, err := strconv.ParseInt(millis, 10, 64)
	if err != nil || n > math.MaxInt64/int64(time.Millisecond) || !strings.Contains(policy, "delete") {
		return -1
	}
	return time.Duration(n) * time.Millisecond
}

// probe fills in what only the records can tell. It starts over when a log start has moved: the
// source is in use, and here a retention check from before the freeze may still be under way.
func (f *failback) probe(ctx context.Context, id partition.ID, p *fork, sourceEnd int64, compacted bool) error {
	for listed := *p; ; *p = listed {
		err := f.probeOnce(ctx, id, p, sourceEnd, compacted)
		if !isOutOfRange(err) {
			return err
		}
		if start, moved := f.source.startAfter(ctx, id, listed.sourceStart); moved && listed.sourceStart < sourceEnd {
			listed.sourceStart = start
		} else if start, moved := f.local.startAfter(ctx, id, listed.start); moved {
			listed.start = start
		} else {
			return err
		}
	}
}

func (f *failback) probeOnce(ctx context.Context, id partition.ID, p *fork, sourceEnd int64, compacted bool) error {
	var sourceErr, localErr error
	source := f.source.prober(ctx, id, &sourceErr)
	local := f.local.prober(ctx, id, &localErr)
	p.resume = sourceEnd
	if r := source(max(p.branch, p.sourceStart), sourceEnd); r != nil {
		p.resume = r.Offset
	}
	if r := source.last(p.sourceStart, min(p.start, sourceEnd)); r != nil {
		p.lastDeleted = r.Timestamp
	}
	missedMarker := !p.wentFurther() && f.reports[id].Stable > max(p.stable, p.start)
	// An old disk may end in the gap of an earlier failover, which would pass for compaction.
	compacted = compacted && p.end >= p.branch
	p.diverged = missedMarker || sourceEnd < p.branch || diverge(source, local, max(p.start, p.sourceStart), min(p.end, p.branch), compacted)
	if err := cmp.Or(atSource("fetch", sourceErr), localErr); err != nil || p.diverged || !p.wentFurther() {
		return err
	}
	in := f.local.read(id, p.unsharedFrom(), p.branch, readUncommitted)
	p.open = openTransactions(ctx, in)
	return in.err
}

// prober finds nothing once *failed is set.
func (s side) prober(ctx context.Context, id partition.ID, failed *error) probeFunc {
	return func(from, end int64) *kgo.Record {
		in := s.read(id, from, end, readUncommitted)
		in.bytes = probeBytes
		in.err = *failed
		r := in.next(ctx)
		*failed = in.err
		return r
	}
}

// openTransactions returns the first offsets of those that have no marker, by producer.
func openTransactions(ctx context.Context, in *reader) map[int64]int64 {
	open := map[int64]int64{}
	for r := in.next(ctx); r != nil; r = in.next(ctx) {
		switch _, begun := open[r.ProducerID]; {
		case r.Attrs.IsControl():
			delete(open, r.ProducerID)
		case r.Attrs.IsTransactional() && !begun:
			open[r.ProducerID] = r.Offset
		}
	}
	return open
}
