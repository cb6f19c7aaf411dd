package topicreader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// fetchBytes bounds one response; the client buffers one for each broker.
	fetchBytes = 4 << 20
	fetchWait  = 500 * time.Millisecond
	// batchBytes ends a batch early, whose size is otherwise counted in records.
	batchBytes = 4 << 20
	pollMax    = 10_000 // records
	// headerBytes is about what the headers added to each record take.
	headerBytes = 48
)

// fetcher holds the records that are fetched and not yet delivered.
type fetcher struct {
	consumer *kgo.Client
	admitted map[string]admitted // by topic
	waiting  []*kgo.Record
	peeked   int // of waiting, in the last Batch
	polls    polls
	carrier  recordfield.Carrier
	// The watcher sets these too.
	replaceable atomic.Bool // a topic has scale=ordered, or is a link's copy
	skipping    atomic.Bool // a partition has offsets.skip
}

func (s *Session) start(ctx context.Context, topics kadm.TopicDetails) error {
	options, err := fetchguard.New(s.reader.noteBroken).Options(s.reader.cfg.Options)
	if err != nil {
		return err
	}
	s.consumer, err = kgo.NewClient(append(options,
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxBytes(fetchBytes), kgo.FetchMaxWait(fetchWait))...)
	if err != nil {
		return err
	}
	s.admitted = map[string]admitted{}
	return s.admit(ctx, topics)
}

// Batch is records for the sink. Each view holds a reference to its slab.
type Batch struct {
	Views []record.View
	// Places identify the first records of the views, the same on every node.
	Places         []record.Offset
	Records, Bytes int
}

const offsetBits = 48

// place packs a record's slot and offset into one number.
func place(slot int32, r *kgo.Record) record.Offset {
	return record.Offset(int64(slot)<<offsetBits | r.Offset)
}

// Locate is the slot and offset of a record at a Batch's place.
func Locate(place record.Offset) (partition int32, offset int64) {
	return int32(place >> offsetBits), int64(place) & (1<<offsetBits - 1)
}

// Peek appends up to limit records to b without waiting. Until Advance it returns the
// same ones again.
func (s *Session) Peek(b *Batch, limit int) {
	if !s.fill(noWait) {
		return
	}
	size := 0
	for s.peeked = 0; s.peeked < min(limit, len(s.waiting)) && size < batchBytes; s.peeked++ {
		r := s.waiting[s.peeked]
		if s.passes(r) || r.Topic != s.waiting[0].Topic {
			break
		}
		size += len(r.Key) + len(r.Value) + headerBytes
	}
	slab := record.NewSlab(size)
	defer slab.Release()
	slab.SetTime(time.Now().UnixMilli())
	slab.SetCommon("topic", []byte(s.waiting[0].Topic))
	needs := s.reader.cfg.Fields.Needs()
	for i, r := range s.waiting[:s.peeked] {
		addEvent(slab, r, &s.reader.cfg, needs)
		s.carrier.Carry(slab, i, r, needs)
		if i == 0 || r.Partition != s.waiting[i-1].Partition || r.Offset != s.waiting[i-1].Offset+1 {
			slab.Retain()
			b.Views, b.Places = append(b.Views, record.View{Slab: slab, First: i}), append(b.Places, place(s.slots.Load().of(r), r))
		}
		b.Views[len(b.Views)-1].Count++
		b.Records, b.Bytes = b.Records+1, b.Bytes+len(r.Value)
	}
}

// addEvent appends r with the headers that Flume's Kafka source sets. A record's own
// timestamp header is kept: it is the time of the event.
func addEvent(slab *record.Slab, r *kgo.Record, cfg *Config, needs recordfield.Needs) {
	var digits [20]byte
	i, collides := slab.Len(), false
	slab.Append(r.Value)
	slab.SetHeader(i, "timestamp", strconv.AppendInt(digits[:0], r.Timestamp.UnixMilli(), 10))
	for _, h := range r.Headers {
		collides = collides || recordfield.Collides(h.Key)
		// One topic's records must not pass for another's, nor a tombstone for an empty message.
		if h.Key == "topic" && cfg.isPattern() || r.Value == nil && h.Key == schema.ValueHeader {
			continue
		}
		// A sink that writes records would take these for the record's fields. It gets them from the Carrier.
		if needs.Relay && (h.Key == "key" || recordfield.IsAdded(h.Key)) {
			continue
		}
		slab.SetHeader(i, h.Key, h.Value)
	}
	slab.SetHeader(i, "partition", strconv.AppendInt(digits[:0], int64(r.Partition), 10))
	slab.SetHeader(i, "offset", strconv.AppendInt(digits[:0], r.Offset, 10))
	if r.Key != nil {
		slab.SetHeader(i, "key", r.Key)
	}
	if collides {
		recordfield.Preserve(slab, i, needs.Fields, r, r.Headers)
	}
}

// Advance says that the records of the last Peek are delivered.
func (s *Session) Advance() {
	batch := s.waiting[:s.peeked]
	first := 0
	for i, r := range batch {
		if i == len(batch)-1 || batch[i+1].Partition != r.Partition || batch[i+1].LeaderEpoch != r.LeaderEpoch || batch[i+1].Offset-r.Offset >= gapMin {
			s.progress.change(s.slots.Load().of(r), func(o *offsets) {
				o.noteStart(batch[first])
				o.last.advance(batch[first : i+1])
				o.enter(batch[first].Offset, r.LeaderEpoch)
				o.pass(batch[first].Offset)
				o.delivered, o.read = r.Offset+1, r.Offset+1
			})
			first = i + 1
		}
	}
	clear(batch)
	s.waiting, s.peeked = s.waiting[s.peeked:], 0
}

// Position is what a commit of everything delivered would store.
func (s *Session) Position() Position {
	return s.progress.position((*offsets).mark)
}

// Await returns when there may be records, or ctx ends.
func (s *Session) Await(ctx context.Context) { s.fill(ctx) }

// noWait is the nil context with which kgo polls only what it has buffered.
var noWait context.Context

// fill says whether a record is waiting.
func (s *Session) fill(ctx context.Context) bool {
	for s.ctx.Err() == nil {
		for len(s.waiting) > 0 && s.passes(s.waiting[0]) {
			r := s.waiting[0]
			s.progress.change(s.slots.Load().of(r), func(o *offsets) {
				o.enter(r.Offset, r.LeaderEpoch)
				o.passMarker(r.Offset)
			})
			s.waiting = s.waiting[1:]
		}
		if len(s.waiting) > 0 {
			return true
		}
		if !s.poll(ctx) {
			break
		}
	}
	return false
}

// poll adds fetched records to those that wait, and reports whether there were any.
func (s *Session) poll(ctx context.Context) bool {
	fetches := s.consumer.PollRecords(ctx, pollMax)
	fetches.EachError(s.fetchFailed)
	records := fetches.NumRecords()
	if records == 0 {
		return false
	}
	s.waiting = slices.AppendSeq(slices.Grow(s.waiting, records), fetches.RecordsAll())
	s.polls.last++
	if s.replaceable.Load() {
		s.checkPolled(fetches)
	}
	return true
}

// fetchFailed ends the Session if its position does not hold any more. The client
// retries everything else.
func (s *Session) fetchFailed(topic string, partition int32, err error) {
	var loss *kgo.ErrDataLoss
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
	case errors.Is(err, kerr.OffsetOutOfRange), errors.As(err, &loss):
		s.end(fmt.Errorf("read partition %d of topic %s: it was trimmed or truncated past the channel's position: %w", partition, topic, err))
	default:
		s.reader.cfg.Log.Warn("fetch failed; will retry", "topic", topic, "partition", partition, "err", err)
	}
}

// Full reports, without waiting, whether limit records or batchBytes are fetched.
func (s *Session) Full(limit int) bool { return s.Gather(noWait, limit) }

// Gather fetches until Full holds or ctx ends, and reports whether it holds.
// It must not come between a Peek and its Advance.
func (s *Session) Gather(ctx context.Context, limit int) bool {
	defer s.groupByTopic(len(s.waiting))
	for size, counted := 0, 0; len(s.waiting) < limit; {
		for _, r := range s.waiting[counted:] {
			size += len(r.Key) + len(r.Value) + headerBytes
		}
		if size >= batchBytes {
			break
		}
		counted = len(s.waiting)
		if s.ctx.Err() != nil || !s.poll(ctx) {
			return false
		}
	}
	return true
}

// groupByTopic undoes the interleaving of polls, since a batch has one topic. The first
// before records were there already.
func (s *Session) groupByTopic(before int) {
	if len(s.waiting) > before && s.reader.cfg.isPattern() {
		// By first appearance, so that a busy topic cannot keep overtaking another.
		rank := map[string]int{}
		for _, r := range s.waiting {
			if _, seen := rank[r.Topic]; !seen {
				rank[r.Topic] = len(rank)
			}
		}
		slices.SortStableFunc(s.waiting, func(a, b *kgo.Record) int { return rank[a.Topic] - rank[b.Topic] })
	}
}

// More reports whether fetched records follow those of the last Peek.
func (s *Session) More() bool { return len(s.waiting) > s.peeked }
