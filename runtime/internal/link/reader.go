package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

const readBytes = 1 << 20

// reader returns the records of a range of one partition. Unlike a consumer, it knows where it is
// when the range ends in a gap or in aborted records.
type reader struct {
	c         *cluster
	at        position
	end       int64
	isolation int8  // with readUncommitted it also returns markers
	bytes     int32 // of a fetch; 0: readBytes
	throttle  throttleFunc
	buffer    *linkmem.Buffer
	// skipDeleted goes on at the log start when that overtakes the reader.
	skipDeleted bool
	records     []*kgo.Record
	err         error
}

// throttleFunc waits after a fetch of so many bytes. Nil means no limit.
type throttleFunc func(ctx context.Context, bytes int)

// side is a cluster with its metadata.
type side struct {
	*cluster
	known    map[string]sourceTopic
	throttle throttleFunc    // of its readers
	buffer   *linkmem.Buffer // of its readers, which then take turns; may be nil
}

// bothSides returns the source and this cluster.
func bothSides(ctx context.Context, s *session) (source, local side, err error) {
	if source.known, err = s.readSource(ctx); err == nil {
		local.known, _, err = s.local.topics(ctx)
	}
	source.cluster, local.cluster = s.source, s.local
	return source, local, err
}

// openBuffer charges the side's readers to the memory budget, until done is called.
func (s *side) openBuffer(memory *linkmem.Budget) (done func()) {
	s.buffer = memory.Open()
	return func() {
		s.buffer.Close()
		s.buffer = nil
	}
}

func (s side) routeOf(id partition.ID) route {
	if routes := s.known[id.Topic].routes; int(id.Index) < len(routes) {
		return routes[id.Index]
	}
	return route{leader: -1}
}

func (s side) read(id partition.ID, from, end int64, isolation int8) *reader {
	return &reader{c: s.cluster, at: position{id, s.routeOf(id), from}, end: end, isolation: isolation, throttle: s.throttle, buffer: s.buffer}
}

// next returns nil at the end, and after an error, which is then in err.
func (r *reader) next(ctx context.Context) *kgo.Record {
	for len(r.records) == 0 && r.at.offset < r.end && r.err == nil {
		_ = retry(ctx, requestTimeout, func() error {
			if r.err = r.fill(ctx); !isTransient(r.err) {
				return nil
			}
			if known, _, err := r.c.topics(ctx); err == nil {
				r.at.route = side{known: known}.routeOf(r.at.id)
			}
			return r.err
		})
		if r.skipDeleted && isOutOfRange(r.err) {
			if start, moved := r.c.startAfter(ctx, r.at.id, r.at.offset); moved {
				r.at.offset, r.err = start, nil
			}
		}
	}
	if len(r.records) == 0 {
		return nil
	}
	first := r.records[0]
	r.records = r.records[1:]
	return first
}

func isOutOfRange(err error) bool { return errors.Is(err, kerr.OffsetOutOfRange) }

// startAfter returns the log start, and whether that explains why offset is out of range.
func (c *cluster) startAfter(ctx context.Context, id partition.ID, offset int64) (start int64, moved bool) {
	starts, err := c.listAll(ctx, logStart, []partition.ID{id})
	return starts[id], err == nil && starts[id] > offset
}

func (r *reader) fill(ctx context.Context) error {
	r.at.epoch = -1
	answers, err := r.c.fetch(ctx, fetchLimits{r.buffer.Limit(cmp.Or(r.bytes, readBytes)), fetchWait, r.isolation}, r.at)
	if err != nil {
		return err
	}
	answer := answers[0]
	if answer == nil {
		return kerr.ThrottlingQuotaExceeded
	}
	if r.throttle != nil {
		r.throttle(ctx, len(answer.RecordBatches))
	}
	batches, err := split(answer.RecordBatches)
	if err != nil {
		return err
	}
	answer.RecordBatches = slices.Concat(batches...)
	opts := kgo.ProcessFetchPartitionOpts{Offset: r.at.offset, KeepControlRecords: true}
	if r.isolation == readCommitted {
		opts.IsolationLevel, opts.KeepControlRecords = kgo.ReadCommitted(), false
	}
	p, next := kgo.ProcessFetchPartition(opts, answer, decompressor, nil)
	r.buffer.Hold(len(answer.RecordBatches), len(answer.RecordBatches)+linkmem.SizeOf(p.Records))
	if p.Err == nil && next <= r.at.offset {
		p.Err = kerr.OffsetNotAvailable
	}
	if p.Err != nil {
		return fmt.Errorf("read %s at offset %d: %w", r.at.id, r.at.offset, p.Err)
	}
	r.at.offset = next
	r.records = slices.DeleteFunc(p.Records, func(x *kgo.Record) bool { return x.Offset >= r.end || x.Attrs.IsControl() && x.ProducerID < 0 })
	return nil
}
