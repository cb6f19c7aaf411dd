package copyback

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

var (
	orders    = partition.ID{Topic: "orders"}
	errKilled = errors.New("killed")
)

// slot is one offset of a fakeLog.
type slot struct {
	key, value        string // no value: a tombstone
	timestamp         int64
	marker, removed   bool
	removedOnFollower bool
	producer          int64
	epoch             int16
	sequence          int32
}

type producerState struct {
	epoch   int16
	next    int32
	offsets map[[2]int32]int64 // by first sequence number and count
}

// fakeLog is one partition that checks sequence numbers as Kafka does.
type fakeLog struct {
	slots      []slot
	start      int64
	producers  map[int64]*producerState
	lastID     int64
	batchLimit int
	latency    time.Duration // of a read
	read       int           // offsets
	// intercept, if set, decides when a write happens.
	intercept func(write func() Ack) Ack
}

func (l *fakeLog) end() int64 { return int64(len(l.slots)) }

// add takes records as key=value, and "|" for a marker.
func (l *fakeLog) add(records ...string) {
	for _, text := range records {
		key, value, _ := strings.Cut(text, "=")
		l.slots = append(l.slots, slot{key: key, value: value, timestamp: 1, marker: text == "|", producer: noProducer})
	}
}

// from lists the records from an offset on, if all also the removed ones.
func (l *fakeLog) from(offset int64, all bool) (records []string) {
	for _, s := range l.slots[offset:] {
		if !s.marker && (all || !s.removed) {
			records = append(records, s.key+"="+s.value)
		}
	}
	return records
}

func (l *fakeLog) compact() {
	seen := map[string]bool{}
	for i, s := range slices.Backward(l.slots) {
		l.slots[i].removed = seen[s.key] || s.value == ""
		seen[s.key] = true
	}
}

// changeLeader goes on with a replica that has compacted by itself.
func (l *fakeLog) changeLeader() {
	for i, s := range l.slots {
		l.slots[i].removed, l.slots[i].removedOnFollower = s.removedOnFollower, s.removed
	}
}

func (l *fakeLog) table() map[string]string {
	values := map[string]string{}
	for _, s := range l.slots {
		if values[s.key] = s.value; s.value == "" {
			delete(values, s.key)
		}
	}
	return values
}

func (l *fakeLog) Ends(context.Context, []partition.ID) (map[partition.ID]int64, error) {
	return map[partition.ID]int64{orders: l.end()}, nil
}

func (l *fakeLog) Read(_ context.Context, from []At, _ int, _ Isolation) []Chunk {
	time.Sleep(l.latency)
	offset := from[0].Offset
	if offset < l.start {
		return []Chunk{{Next: l.start, Deleted: true}}
	}
	chunk := Chunk{Next: min(offset+16, l.end()), End: l.end()}
	for ; offset < chunk.Next; offset++ {
		l.read++
		s := l.slots[offset]
		if chunk.Sparse = chunk.Sparse || s.removed; s.removed || s.marker {
			continue
		}
		var p record.Packer
		p.Add([]byte(s.key), append([]byte(nil), s.value...), nil, s.timestamp)
		b, _ := p.Batch(record.None, s.producer, s.epoch, s.sequence)
		record.SetBaseOffset(b, record.Offset(offset))
		chunk.Batches = append(chunk.Batches, b)
	}
	return []Chunk{chunk}
}

func (l *fakeLog) NewProducer(context.Context) (int64, error) {
	l.lastID++
	return l.lastID, nil
}

func (l *fakeLog) Write(_ context.Context, batches map[partition.ID]record.Batch) map[partition.ID]Ack {
	b := batches[orders]
	switch {
	case b == nil:
		return nil
	case l.intercept != nil:
		return map[partition.ID]Ack{orders: l.intercept(func() Ack { return l.append(b) })}
	}
	return map[partition.ID]Ack{orders: l.append(b)}
}

func (l *fakeLog) append(b record.Batch) Ack {
	if err := b.Validate(); err != nil {
		return Ack{Err: err}
	}
	state := l.producers[b.ProducerID()]
	switch {
	case l.batchLimit > 0 && len(b) > l.batchLimit:
		return Ack{Err: kerr.MessageTooLarge}
	case state == nil:
		state = &producerState{b.ProducerEpoch(), b.BaseSequence(), map[[2]int32]int64{}}
	case b.ProducerEpoch() < state.epoch:
		return Ack{Err: kerr.InvalidProducerEpoch}
	case b.ProducerEpoch() > state.epoch:
		state = &producerState{b.ProducerEpoch(), 0, map[[2]int32]int64{}}
	}
	sequences := [2]int32{b.BaseSequence(), int32(b.Count())}
	if offset, duplicate := state.offsets[sequences]; duplicate {
		return Ack{Offset: offset}
	}
	if b.BaseSequence() != state.next {
		return Ack{Err: kerr.OutOfOrderSequenceNumber}
	}
	l.producers[b.ProducerID()], state.offsets[sequences] = state, l.end()
	_, err := eachRecord(b, func(e entry) bool {
		l.slots = append(l.slots, slot{key: string(e.Key()), value: string(e.Value()), timestamp: e.timestamp(), producer: b.ProducerID(), epoch: state.epoch, sequence: state.next})
		state.next = (state.next + 1) & math.MaxInt32
		return true
	})
	return Ack{state.offsets[sequences], err}
}

type fakeStore struct{ Stored }

func (s *fakeStore) Load(partition.ID) Stored    { return s.Stored }
func (*fakeStore) Confirm(context.Context) error { return nil }

func (s *fakeStore) Save(_ context.Context, changes map[partition.ID]Stored) error {
	if changes[orders].Version != s.Version {
		return errReplaced
	}
	s.Stored = Stored{changes[orders].Value, s.Version + 1}
	return nil
}

// fixture is a partition in both clusters. It needs a synctest bubble.
type fixture struct {
	*testing.T
	local, source fakeLog
	store         fakeStore
	partition     Partition
	options       Options
}

// promoted returns a fixture whose logs both have records.
func promoted(t *testing.T, records ...string) *fixture {
	synctest.Wait() // panics outside a bubble, where the fakes would really sleep
	f := &fixture{T: t, partition: Partition{ID: orders, PromotionEnd: int64(len(records)), BatchBytes: 1000}}
	f.options = Options{Local: &f.local, Source: &f.source, Store: &f.store}
	f.options.ReserveKeys = func() (int, func()) { return 400, func() {} }
	f.source.producers = map[int64]*producerState{}
	f.local.add(records...)
	f.source.add(records...)
	return f
}

func (f *fixture) start() *Copier {
	c := New(f.options)
	c.Assign([]Partition{f.partition})
	return c
}

// drain runs a new copier until it is done, or has had many rounds.
func (f *fixture) drain() (*Copier, Progress) {
	c := f.start()
	for range 100 {
		c.Round(f.Context(), scanBytesMax)
		if p := c.Progress(orders); p.Err == nil && p.Local == f.local.end() && !p.Suspect {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	return c, c.Progress(orders)
}

// wantCopy drains, and checks all that the source has got since the promotion.
func (f *fixture) wantCopy(want ...string) Progress {
	f.Helper()
	_, p := f.drain()
	if got := f.source.from(f.partition.PromotionEnd, true); p.Err != nil || !slices.Equal(got, want) {
		f.Fatalf("the source got %v with error %v, want %v", got, p.Err, want)
	}
	return p
}

func (f *fixture) wantDiverged(copied, end int64) {
	f.Helper()
	_, p := f.drain()
	if got, ok := errors.AsType[*DivergedError](p.Err); !ok || *got != (DivergedError{copied, end}) || f.source.end() != end {
		f.Fatalf("the copy ended at %d with %v, want a divergence from %d to %d", f.source.end(), p.Err, copied, end)
	}
}

func (f *fixture) translate(c *Copier, offset int64) (int64, bool) {
	c.Track(map[partition.ID][]int64{orders: {offset}})
	translated, failed := c.Translate(f.Context())
	if len(failed) > 0 {
		f.Fatalf("translate %d: %v", offset, failed)
	}
	source, ok := translated[At{orders, offset}]
	return source, ok
}

func numbered(count int) (records []string) {
	for n := range count {
		records = append(records, fmt.Sprintf("k%d=v", n))
	}
	return records
}
