package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/admin"
)

// A scan holds one fetch, one decompressed batch and its page, and a download whole
// records for as long as its client reads. So their numbers bound the node's memory.
const (
	requestsMax  = 64 // most of them tails that wait
	scansMax     = 2
	downloadsMax = 2
	queueTimeout = 5 * time.Second
)

// ErrBusy is the answer when too many requests for records are under way.
var ErrBusy = errors.New("the node is serving too many requests for records; try again in a moment")

// Browser serves the requests for records of one node.
type Browser struct {
	requests, scans, downloads *semaphore.Weighted
	schemas                    *schema.Decoder
}

// NewBrowser returns an idle Browser.
func NewBrowser(schemas *schema.Decoder) *Browser {
	return &Browser{semaphore.NewWeighted(requestsMax), semaphore.NewWeighted(scansMax), semaphore.NewWeighted(downloadsMax), schemas}
}

func acquire(ctx context.Context, slots *semaphore.Weighted) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	if slots.Acquire(ctx, 1) != nil {
		return ErrBusy
	}
	return nil
}

func noteUnreadable(p *admin.RecordPage, err error, records int64) {
	p.Unreadable, p.Problem = p.Unreadable+records, cmp.Or(p.Problem, err.Error())
}

// Page answers a query, with the beginnings of long keys and values.
func (b *Browser) Page(ctx context.Context, client *kgo.Client, params url.Values) (*admin.RecordPage, error) {
	q, err := parseQuery(params, pageLimitMax)
	if err != nil {
		return nil, err
	}
	return b.read(ctx, client, q, previewSizes)
}

// Record returns the record that params name, with much more of it than a page has.
func (b *Browser) Record(ctx context.Context, client *kgo.Client, params url.Values) (*admin.Record, error) {
	return b.one(ctx, client, params, detailSizes)
}

func (b *Browser) one(ctx context.Context, client *kgo.Client, params url.Values, keep sizes) (*admin.Record, error) {
	q, err := parseQuery(url.Values{
		"topic": params["topic"], "partition": params["partition"], "offset": params["offset"], "isolation": params["isolation"],
		"direction": {newer}, "limit": {"1"}, "decode": params["decode"],
	}, limitDefault)
	if err != nil {
		return nil, err
	}
	if q.first != q.last || q.offset == nil {
		return nil, invalid("want topic, partition and offset, as in topic=orders&partition=0&offset=42")
	}
	page, err := b.read(ctx, client, q, keep)
	switch {
	case err != nil:
		return nil, err
	case len(page.Records) > 0 && page.Records[0].Offset == *q.offset:
		return &page.Records[0], nil
	case len(page.Unavailable) > 0:
		return nil, fmt.Errorf("%w: partition %d: %s", ErrUnavailable, q.first, page.Unavailable[0].Reason)
	case page.Problem != "":
		return nil, errors.New(page.Problem)
	}
	return nil, fmt.Errorf("%w at offset %d of %s-%d: it is deleted, uncommitted or not yet written", ErrNoRecord, *q.offset, q.topic, q.first)
}

// Errors of a request for one record.
var (
	ErrNoRecord    = errors.New("no record")
	ErrUnavailable = errors.New("cannot read the record")
)

func (b *Browser) read(ctx context.Context, client *kgo.Client, q *query, keep sizes) (*admin.RecordPage, error) {
	if !b.requests.TryAcquire(1) {
		return nil, ErrBusy
	}
	defer b.requests.Release(1)
	t, err := openTopic(ctx, client, q)
	if err != nil {
		return nil, err
	}
	if c := q.cursor; c != nil && (c.topic != [4]byte(t.id[:]) || c.first != q.first) {
		return nil, invalid("the cursor is of other partitions, or the topic was recreated; begin again without it")
	}
	if q.direction == tail && q.cursor != nil {
		awaitRecords(ctx, t, q)
	}
	places := startingPlaces(ctx, t, q)
	if err := acquire(ctx, b.scans); err != nil {
		return nil, err
	}
	defer b.scans.Release(1)
	s := &scan{query: q, fetch: t.fetch, sizes: keep, left: requestBudget, schemas: b.schemas}
	page := s.pageOf(ctx, t, places)
	return page, cmp.Or(ctx.Err(), t.failure())
}

// awaitRecords returns when a partition has grown beyond the cursor, or after q.wait. It
// polls the offsets, because a waiting fetch would hold records outside the limit of scans.
func awaitRecords(ctx context.Context, t *topic, q *query) {
	interval := max(400*time.Millisecond, time.Duration(len(t.partitions))*2*time.Millisecond)
	grown := func(p *partition) bool { return p.err == nil && p.end > q.cursor.at(p.index) }
	for end := time.Now().Add(q.wait); time.Now().Before(end) && !slices.ContainsFunc(t.partitions, grown); {
		if !backoff.Sleep(ctx, min(interval, time.Until(end))) {
			return
		}
		t.refreshEnds(ctx)
		if slices.ContainsFunc(t.partitions, func(p *partition) bool { return p.err != nil }) {
			return // the next request finds the new leader
		}
	}
}

// startingPlaces returns the offset that the query names in each partition, or unknown.
func startingPlaces(ctx context.Context, t *topic, q *query) []int64 {
	places := slices.Repeat([]int64{unknown}, len(t.partitions))
	for i, p := range t.partitions {
		switch {
		case q.cursor != nil:
			places[i] = q.cursor.at(p.index)
		case q.offset != nil:
			places[i] = *q.offset
		}
	}
	if q.time != nil {
		t.listOffsets(ctx, *q.time, func(p *partition, offset int64) {
			if offset < 0 { // all records are earlier
				offset = p.end
			}
			places[p.index-q.first] = offset
		})
	}
	return places
}

// pageOf scans t from the places, and accounts for every offset of its partitions.
func (s *scan) pageOf(ctx context.Context, t *topic, places []int64) *admin.RecordPage {
	s.backwards = s.direction != newer
	for i, p := range t.partitions {
		s.readers = append(s.readers, s.readerAt(p, places[i]))
	}
	s.run(ctx)
	page := &s.page
	low, high := cursor{topic: [4]byte(t.id[:]), first: s.first}, cursor{topic: [4]byte(t.id[:]), first: s.first}
	for i, r := range s.readers {
		from, to := min(r.origin, s.resume(r)), max(r.origin, s.resume(r))
		if r.err != nil {
			page.Unavailable = append(page.Unavailable, admin.UnavailablePartition{Partition: r.index, Reason: reasonOf(r.err)})
		}
		if r.err != nil && from == to { // it is tried again from the same place
			low.offsets, high.offsets = append(low.offsets, places[i]), append(high.offsets, places[i])
			continue
		}
		low.offsets, high.offsets = append(low.offsets, from), append(high.offsets, to)
		page.Scanned += r.gaps.Count(from, to)
		page.Before += r.gaps.Count(r.start, from)
		page.After += r.gaps.Count(to, r.end)
		if s.direction == tail && places[i] != unknown {
			page.Skipped += r.gaps.Count(r.bound, from)
		}
		if s.direction != older && s.cursor != nil && places[i] != unknown {
			page.Expired += max(r.start-places[i], 0)
		}
	}
	page.Older, page.Newer = low.String(), high.String()
	return page
}

func (s *scan) readerAt(p *partition, place int64) *reader {
	within := min(max(place, p.start), p.end)
	switch {
	case s.direction == newer:
		return &reader{partition: p, origin: within, bound: p.end}
	case s.direction == tail:
		return &reader{partition: p, origin: p.end, bound: within}
	case place == unknown:
		return &reader{partition: p, origin: p.end, bound: p.start}
	}
	return &reader{partition: p, origin: within, bound: p.start}
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, kerr.LeaderNotAvailable), errors.Is(err, kerr.NotLeaderForPartition):
		return "there is no leader"
	case errors.Is(err, kerr.OffsetOutOfRange):
		return "records were deleted while they were read"
	}
	return err.Error()
}
