package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
)

// ReadBytes is the size of a Reader's fetches.
const ReadBytes = 1 << 20

// Reader returns the records of a range of one partition. Unlike a consumer, it knows where it is
// when the range ends in a gap or in aborted records.
type Reader struct {
	c         *Cluster
	at        Position
	end       int64
	isolation int8  // with ReadUncommitted it also returns markers
	Bytes     int32 // of a fetch; 0: ReadBytes
	throttle  ThrottleFunc
	buffer    *linkmem.Buffer
	// SkipDeleted goes on at the log start when that overtakes the reader.
	SkipDeleted bool
	records     []*kgo.Record
	Err         error
}

// ThrottleFunc waits after a fetch of so many bytes. Nil means no limit.
type ThrottleFunc func(ctx context.Context, bytes int)

// Side is a cluster with its metadata.
type Side struct {
	*Cluster
	Known    map[string]Topic
	Throttle ThrottleFunc    // of its readers
	buffer   *linkmem.Buffer // of its readers, which then take turns; may be nil
}

// OpenBuffer charges the side's readers to the memory budget, until done is called.
func (s *Side) OpenBuffer(memory *linkmem.Budget) (done func()) {
	s.buffer = memory.Open()
	return func() {
		s.buffer.Close()
		s.buffer = nil
	}
}

// RouteOf has the leader -1 for a partition that is not known.
func (s Side) RouteOf(id partition.ID) Route {
	if routes := s.Known[id.Topic].Routes; int(id.Index) < len(routes) {
		return routes[id.Index]
	}
	return Route{Leader: -1}
}

// Read returns a reader of the offsets [from, end).
func (s Side) Read(id partition.ID, from, end int64, isolation int8) *Reader {
	return &Reader{c: s.Cluster, at: Position{id, s.RouteOf(id), from}, end: end, isolation: isolation, throttle: s.Throttle, buffer: s.buffer}
}

// Next returns nil at the end, and after an error, which is then in err.
func (r *Reader) Next(ctx context.Context) *kgo.Record {
	for len(r.records) == 0 && r.at.Offset < r.end && r.Err == nil {
		_ = backoff.Retry(ctx, Poll.For(RequestTimeout), func() error {
			r.Err = r.fill(ctx)
			if !IsTransient(r.Err) {
				return nil
			}
			if known, _, err := r.c.Topics(ctx); err == nil {
				r.at.Route = Side{Known: known}.RouteOf(r.at.Id)
			}
			return r.Err
		})
		if r.SkipDeleted && IsOutOfRange(r.Err) {
			if start, moved := r.c.StartAfter(ctx, r.at.Id, r.at.Offset); moved {
				r.at.Offset, r.Err = start, nil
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

// IsOutOfRange reports whether a broker has refused an offset.
func IsOutOfRange(err error) bool { return errors.Is(err, kerr.OffsetOutOfRange) }

// StartAfter returns the log start, and whether that explains why offset is out of range.
func (c *Cluster) StartAfter(ctx context.Context, id partition.ID, offset int64) (start int64, moved bool) {
	starts, err := c.ListAll(ctx, LogStart, []partition.ID{id})
	return starts[id], err == nil && starts[id] > offset
}

func (r *Reader) fill(ctx context.Context) error {
	r.at.Epoch = -1
	answers, err := r.c.Fetch(ctx, FetchLimits{r.buffer.Limit(cmp.Or(r.Bytes, ReadBytes)), FetchWait, r.isolation}, r.at)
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
	batches, err := Split(answer.RecordBatches)
	if err != nil {
		return err
	}
	answer.RecordBatches = slices.Concat(batches...)
	opts := kgo.ProcessFetchPartitionOpts{Offset: r.at.Offset, KeepControlRecords: true}
	if r.isolation == ReadCommitted {
		opts.IsolationLevel, opts.KeepControlRecords = kgo.ReadCommitted(), false
	}
	p, next := kgo.ProcessFetchPartition(opts, answer, decompressor, nil)
	r.buffer.Hold(len(answer.RecordBatches), len(answer.RecordBatches)+linkmem.SizeOf(p.Records))
	if p.Err == nil && next <= r.at.Offset {
		p.Err = kerr.OffsetNotAvailable
	}
	if p.Err != nil {
		return fmt.Errorf("read %s at offset %d: %w", r.at.Id, r.at.Offset, p.Err)
	}
	r.at.Offset = next
	r.records = slices.DeleteFunc(p.Records, func(x *kgo.Record) bool { return x.Offset >= r.end || x.Attrs.IsControl() && x.ProducerID < 0 })
	return nil
}

// NewThrottle returns a function that waits until the rate allows so many more bytes. 0 is no limit.
func NewThrottle(bytesPerSecond int64) ThrottleFunc {
	if bytesPerSecond <= 0 {
		return func(context.Context, int) {}
	}
	burst := max(1, int(float64(bytesPerSecond)*PollEvery.Seconds()))
	limiter := rate.NewLimiter(rate.Limit(bytesPerSecond), burst)
	return func(ctx context.Context, bytes int) {
		var wait time.Duration
		for ; bytes > 0; bytes -= burst { // the limiter refuses more at once
			wait = limiter.ReserveN(time.Now(), min(bytes, burst)).Delay()
		}
		backoff.Sleep(ctx, wait)
	}
}

// SampleBatches returns what one fetch brings. The link itself reports errors and damage.
func SampleBatches(ctx context.Context, source Side, limits FetchLimits, id partition.ID, from int64) []record.Batch {
	limits.Bytes = source.buffer.Limit(limits.Bytes)
	answers, err := source.Fetch(ctx, limits, Position{id, source.RouteOf(id), from})
	if err != nil || answers[0] == nil {
		return nil
	}
	fetched := answers[0].RecordBatches
	source.buffer.Hold(len(fetched), len(fetched))
	batches, _ := Split(fetched)
	return batches
}

// SizeOfBatches adds up their bytes.
func SizeOfBatches(batches []record.Batch) (bytes int) {
	for _, b := range batches {
		bytes += len(b)
	}
	return bytes
}

const (
	// anchorsTimeout is short, since clients wait for the cut-over.
	anchorsTimeout = 5 * time.Second
	anchorBytes    = 4 << 10
)

// Anchors returns the last committed record before each of ends. It leaves out those that it cannot
// read in time, which can only make the readers of a later copy repeat records.
func (c *Cluster) Anchors(ctx context.Context, ends Offsets) map[partition.ID]topiccopy.Anchor {
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(ends)), func(id partition.ID) bool { return ends[id] == 0 })
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, anchorsTimeout)
	defer cancel()
	known, _, err := c.Topics(ctx)
	if err != nil {
		return nil
	}
	starts, _ := c.List(ctx, LogStart, ids) // without one, a search may run out of range
	var mu sync.Mutex
	side, anchors := Side{Cluster: c, Known: known}, map[partition.ID]topiccopy.Anchor{}
	_ = Concurrently(ids, func(id partition.ID) error {
		last, err := lastRecord(starts[id], ends[id], func(from, end int64) (*kgo.Record, error) {
			in := side.Read(id, from, end, ReadCommitted)
			in.Bytes = anchorBytes
			first := in.Next(ctx)
			return first, in.Err
		})
		if last != nil {
			mu.Lock()
			defer mu.Unlock()
			anchors[id] = topiccopy.AnchorOf(last)
		}
		return err
	})
	return anchors
}

// lastRecord returns the last record in [start, end), or nil. Markers, aborted records and an offset gap
// may follow it, so it steps back ever further, and then bisects.
func lastRecord(start, end int64, firstIn func(from, end int64) (*kgo.Record, error)) (last *kgo.Record, err error) {
	for width := int64(1); start < end; {
		from := start + (end-start)/2
		if last == nil {
			from, width = max(start, end-width), 2*width
		}
		found, err := firstIn(from, end)
		switch {
		case err != nil:
			return nil, err
		case found == nil:
			end = from
		default:
			last, start = found, found.Offset+1
		}
	}
	return last, nil
}
