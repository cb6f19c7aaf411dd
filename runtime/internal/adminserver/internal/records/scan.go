package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/admin"
)

// budget is what one request may spend. It is checked after each record, so a scan always
// advances.
type budget struct {
	time   time.Duration
	bytes  int64 // read, after decompression
	memory int   // of the records kept
}

var requestBudget = budget{time: time.Second, bytes: 128 << 20, memory: 16 << 20}

const (
	// A partition's fetches grow from the first size to the second, so that a page of a
	// topic with many partitions reads little.
	fetchBytesMin = 32 << 10
	fetchBytesMax = 2 << 20
	// headersMax is how many headers of a record are looked at.
	headersMax = 10_000
)

// reader scans one partition, from its origin towards its bound.
type reader struct {
	*partition
	origin, bound int64
	position      int64          // what lies between origin and here has been scanned
	matches       []admin.Record // scanned and not yet on the page
	timestamp     int64          // of the last record scanned
	started       bool

	quota      int   // matches that the next refill may find
	window     int64 // offsets that the next backward refill covers
	fetchBytes int32
}

// scan merges the partitions' matching records by timestamp. Within a partition the order
// is that of the offsets.
type scan struct {
	*query
	fetch     func(ctx context.Context, p *partition, offset int64, bytes int32) (*fetched, error)
	readers   []*reader
	backwards bool
	sizes     sizes
	schemas   *schema.Decoder
	left      budget

	deadline time.Time
	current  filter.Record
	page     admin.RecordPage
}

// run fills the page with records, until the limit, the bounds or the budget is reached.
func (s *scan) run(ctx context.Context) {
	s.deadline, s.page.Records = time.Now().Add(s.left.time), []admin.Record{}
	for _, r := range s.readers {
		r.position, r.quota, r.fetchBytes = r.origin, min(2*s.limit/len(s.readers)+1, s.limit), fetchBytesMin
		r.window = int64(r.quota)
	}
	for spent := false; len(s.page.Records) < s.limit && ctx.Err() == nil; {
		switch r := s.next(spent); {
		case r == nil:
			return
		case len(r.matches) > 0:
			s.page.Records, r.matches = append(s.page.Records, r.matches[0]), r.matches[1:]
		default:
			if err := s.refill(ctx, r); err != nil {
				r.err = err
			}
			spent = r.err == nil && s.spent()
		}
	}
}

func (s *scan) spent() bool {
	return s.left.bytes <= 0 || s.left.memory <= 0 || !time.Now().Before(s.deadline)
}

// next returns the reader whose next record comes first; nil if none has one. Once the
// budget is spent only those count that need no fetch.
func (s *scan) next(spent bool) (first *reader) {
	var firstTime int64
	for _, r := range s.readers {
		at := r.timestamp
		switch {
		case len(r.matches) > 0:
			at = r.matches[0].Timestamp
		case spent || r.err != nil || r.position == r.bound:
			continue
		case !r.started:
			return r
		}
		if first == nil || s.backwards && at > firstTime || !s.backwards && at < firstTime {
			first, firstTime = r, at
		}
	}
	return first
}

// resume is where the next page begins in r.
func (s *scan) resume(r *reader) int64 {
	switch {
	case len(r.matches) == 0:
		return r.position
	case s.backwards:
		return r.matches[0].Offset + 1
	}
	return r.matches[0].Offset
}

// refill scans the next stretch of a partition.
func (s *scan) refill(ctx context.Context, r *reader) error {
	batches, last, err := s.stretch(ctx, r)
	if err != nil {
		return err
	}
	defer func() {
		r.quota, r.fetchBytes = min(2*r.quota, s.limit-len(s.page.Records)), min(2*r.fetchBytes, fetchBytesMax)
	}()
	for _, b := range batches {
		low, high, after := r.position, r.bound, min(b.end(), r.bound)
		if s.backwards {
			low, high, after = r.bound, r.position, max(b.base(), r.bound)
		}
		all, size, err := b.walk(low, high, s.backwards, func(it *record.Iterator) bool { return s.visit(ctx, r, b, it) })
		s.left.bytes -= int64(max(size-len(b.Batch), 0))
		if err != nil { // the rest of the partition can still be read
			noteUnreadable(&s.page, fmt.Errorf("partition %d: %w", r.index, err), int64(b.Count()))
		} else if !all {
			return nil
		}
		if r.position = after; s.spent() && after != last {
			return nil
		}
	}
	r.position = last
	return nil
}

// stretch fetches the batches next to r's position, in the order of the scan, and returns
// the position after them.
func (s *scan) stretch(ctx context.Context, r *reader) (batches []batch, last int64, err error) {
	if recordsEnd := r.gaps.Before(r.position); s.backwards && recordsEnd < r.position {
		return nil, max(recordsEnd, r.bound), nil
	}
	for {
		from, to := r.position, r.bound
		if s.backwards {
			from, to = max(r.position-r.window, r.bound), r.position
		}
		answer, err := s.fetch(ctx, r.partition, from, r.fetchBytes)
		if err != nil {
			return nil, 0, err
		}
		s.left.bytes -= int64(len(answer.RecordBatches))
		if batches, err = splitBatches(answer); err != nil {
			return nil, 0, err
		}
		reached := batches[len(batches)-1].end()
		if reached <= from {
			return nil, 0, fmt.Errorf("the leader returned nothing at offset %d", from)
		}
		batches = slices.DeleteFunc(batches, func(b batch) bool { return b.base() >= to })
		if !s.backwards {
			return batches, min(reached, to), nil
		}
		// Kafka's fetch only reads forwards, so the window must fit in one.
		if reached < to {
			r.window, r.fetchBytes = min(reached-from, (to-from)/2), min(2*r.fetchBytes, fetchBytesMax)
			continue
		}
		used := 0
		for _, b := range batches {
			from, used = min(from, max(b.base(), r.bound)), used+len(b.Batch)
		}
		if r.window = to - from; used < fetchBytesMax/2 {
			r.window += min(r.window, from)
		}
		slices.Reverse(batches)
		return batches, from, nil
	}
}

// visit looks at one record, and reports whether the refill goes on.
func (s *scan) visit(ctx context.Context, r *reader, b batch, it *record.Iterator) bool {
	c := &s.current
	c.Partition, c.Offset, c.Timestamp, c.Key, c.Value, c.Headers = r.index, b.offset(it), b.timestamp(it), it.Key(), it.Value(), c.Headers[:0]
	for name, value := range it.Headers {
		if c.Headers = append(c.Headers, filter.Header{Key: string(name), Value: value}); len(c.Headers) == headersMax {
			break
		}
	}
	var key, value *schema.Decoding
	if !s.raw {
		key, value = c.DecodeFrom(ctx, s.schemas, s.topic)
	}
	if value != nil && value.Unavailable && (s.filter != nil || s.text != nil || s.sizes == wholeSizes) { // a search or export would be wrong
		r.err = fmt.Errorf("%s; decode=false reads the stored bytes", value.Error)
		return false
	}
	if r.position, r.timestamp, r.started = c.Offset, c.Timestamp, true; !s.backwards {
		r.position++
	}
	if s.matches(c, value) {
		match, memory := s.sizes.copyOf(c)
		if key != nil {
			match.Key.Schema = key
		}
		if value != nil {
			match.Value.Schema = value
		}
		match.MoreHeaders, match.Transactional = it.HeaderCount()-len(match.Headers), b.Transactional()
		if b.Codec() != record.None {
			match.Compression = b.Codec().String()
		}
		r.matches, s.left.memory = append(r.matches, match), s.left.memory-memory
	}
	return len(r.matches) < r.quota && !s.spent()
}

func (s *scan) matches(r *filter.Record, value *schema.Decoding) bool {
	if !s.text.match(r) {
		return false
	}
	ok, err := s.filter.Match(r)
	if err != nil {
		noteUnreadable(&s.page, fmt.Errorf("partition %d, offset %d: %w", r.Partition, r.Offset, value.Explain(err)), 1)
	}
	if errors.Is(err, filter.ErrLimit) {
		s.left.bytes = 0
	}
	return ok
}
