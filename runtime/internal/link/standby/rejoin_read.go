package standby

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
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

const (
	// probeBytes holds the empty batches of the widest gap.
	probeBytes   = 32 << 10
	probesAtOnce = 16
)

// readFork looks at a frozen topic in both clusters. It reads a few batches of each partition.
func (f *failback) readFork(ctx context.Context, m mirror.Topic) (forkedTopic, error) {
	theirs := f.s.Export.Mirrors[m.Topic]
	t := forkedTopic{
		partitions:       make([]fork, m.Partitions),
		sourcePartitions: len(f.source.Known[m.Topic].Routes),
		suspect:          theirs.Suspect,
		hidden:           m.HiddenRanges,
	}
	if theirs.ID != m.ID {
		t.mismatch = "the source has not copied this topic"
	}
	if topic, ok := f.s.View().Topic(m.Topic); ok {
		m.Configs = topic.Configs
	}
	t.compacted = f.s.Compacted(m)
	t.retention = retentionOf(f.s.SourceConfig(m, "cleanup.policy"), f.s.SourceConfig(m, "retention.ms"))
	var shared []partition.ID
	for n, id := range mirror.PartitionsOf(m) {
		r := f.reports[id]
		t.compacted = t.compacted || r.Compacted
		t.partitions[n] = fork{start: r.Start, end: r.End, epoch: r.Epoch, diverged: t.mismatch != ""}
		if t.mismatch != "" {
			continue
		}
		t.partitions[n].stable = mirror.OffsetAt(theirs.Stable, id.Index)
		t.partitions[n].branch = mirror.OffsetAt(theirs.Ends, id.Index)
		if n < t.sourcePartitions {
			shared = append(shared, id)
		}
	}
	starts, startErr := f.source.ListAll(ctx, cluster.LogStart, shared)
	ends, endErr := f.source.ListAll(ctx, cluster.HighWatermark, shared)
	if err := cmp.Or(startErr, endErr); err != nil {
		return t, finding.AtSource("list offsets", err)
	}
	return t, task.Each(shared, probesAtOnce, func(n int, id partition.ID) error {
		_, release := f.s.Memory.ReserveShare(cluster.ReadBytes)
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
		if !cluster.IsOutOfRange(err) {
			return err
		}
		if start, moved := f.source.StartAfter(ctx, id, listed.sourceStart); moved && listed.sourceStart < sourceEnd {
			listed.sourceStart = start
		} else if start, moved := f.local.StartAfter(ctx, id, listed.start); moved {
			listed.start = start
		} else {
			return err
		}
	}
}

func (f *failback) probeOnce(ctx context.Context, id partition.ID, p *fork, sourceEnd int64, compacted bool) error {
	var sourceErr, localErr error
	source := prober(ctx, f.source, id, &sourceErr)
	local := prober(ctx, f.local, id, &localErr)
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
	if err := cmp.Or(finding.AtSource("fetch", sourceErr), localErr); err != nil || p.diverged || !p.wentFurther() {
		return err
	}
	in := f.local.Read(id, p.unsharedFrom(), p.branch, cluster.ReadUncommitted)
	p.open = openTransactions(ctx, in)
	return in.Err
}

// prober finds nothing once *failed is set.
func prober(ctx context.Context, s cluster.Side, id partition.ID, failed *error) probeFunc {
	return func(from, end int64) *kgo.Record {
		in := s.Read(id, from, end, cluster.ReadUncommitted)
		in.Bytes = probeBytes
		in.Err = *failed
		r := in.Next(ctx)
		*failed = in.Err
		return r
	}
}

// openTransactions returns the first offsets of those that have no marker, by producer.
func openTransactions(ctx context.Context, in *cluster.Reader) map[int64]int64 {
	open := map[int64]int64{}
	for r := in.Next(ctx); r != nil; r = in.Next(ctx) {
		switch _, begun := open[r.ProducerID]; {
		case r.Attrs.IsControl():
			delete(open, r.ProducerID)
		case r.Attrs.IsTransactional() && !begun:
			open[r.ProducerID] = r.Offset
		}
	}
	return open
}
