package repair

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/txnmarker"
	"github.com/sluicehq/sluice/persistence/record"
)

// Without its abort marker, a transaction joins its producer's next one. Consumers then get its
// records, or skip those of the next one. So a repair writes that marker again.

// evidence is the reason for an abort marker, the strongest first.
type evidence int

const (
	wasAborted   evidence = iota // the snapshot has the marker's offset
	hasEnded                     // its producer went on with another epoch
	mayHaveEnded                 // the lost offsets have room for a marker
)

// transaction is an open one, as of its last batch.
type transaction struct {
	producer     int64
	epoch        int16
	nextSequence int32
	first, next  record.Offset
	lostBefore   record.Offset // abortPlanner.lost at that batch
}

// abort is a marker that a repair writes.
type abort struct {
	transaction
	why    evidence
	within layout.Span
	at     record.Offset
	// ending is its producer's next marker, which it replaces if other markers take all lost offsets.
	ending *ending
}

// ending is a marker in the log.
type ending struct {
	at     record.Offset // math.MaxInt64: there is none
	epoch  int16
	commit bool
}

// abortPlanner takes the gaps and batches of a log in order, and finds the markers that it needs.
// It grows with the gaps and the producers, not with the batches.
type abortPlanner struct {
	snapshot snapshot
	gaps     []layout.Span
	lost     record.Offset // the offsets in gaps
	open     map[int64]transaction
	// bumpsEpoch has the producers whose transactions each have an epoch of their own.
	bumpsEpoch map[int64]bool
	aborts     []abort
	// endings are those that aborts still wait for, by producer.
	endings map[int64]*ending
}

func newAbortPlanner(s snapshot) *abortPlanner {
	return &abortPlanner{snapshot: s, open: map[int64]transaction{}, bumpsEpoch: map[int64]bool{}, endings: map[int64]*ending{}}
}

func (p *abortPlanner) gap(s layout.Span) {
	if s.First < s.Next {
		p.gaps, p.lost = append(p.gaps, s), p.lost+s.Next-s.First
	}
}

func (p *abortPlanner) batch(b record.Batch) {
	if len(b) < record.HeaderSize || !b.Transactional() || b.ProducerID() < 0 || b.Count() == 0 {
		return
	}
	t, open := p.open[b.ProducerID()]
	if !open || p.endsBefore(t, b) {
		t = transaction{producer: b.ProducerID(), first: b.BaseOffset()}
	}
	if b.Control() {
		if e := p.endings[t.producer]; e != nil {
			*e = ending{at: b.BaseOffset(), epoch: b.ProducerEpoch(), commit: txnmarker.IsCommit(b)}
		}
		delete(p.endings, t.producer)
		delete(p.open, t.producer)
		return
	}
	t.epoch, t.next, t.lostBefore = b.ProducerEpoch(), b.LastOffset()+1, p.lost
	t.nextSequence = (b.BaseSequence() + b.LastOffsetDelta() + 1) & math.MaxInt32
	p.open[t.producer] = t
}

// endsBefore plans a marker if t may have ended before b, its producer's next batch.
func (p *abortPlanner) endsBefore(t transaction, b record.Batch) bool {
	lost, bumps := p.lost-t.lostBefore, b.ProducerEpoch()-t.epoch
	if b.Control() {
		if !txnmarker.IsCommit(b) {
			return false
		}
		if lost < 2 { // no room for a marker and a record of the next transaction
			p.bumpsEpoch[t.producer] = bumps == 1
			return false
		}
		bumps--
	}
	lostRecords := record.Offset((b.BaseSequence() - t.nextSequence) & math.MaxInt32)
	switch {
	case lost == 0:
		return false
	case bumps > 0:
		return p.add(t, b.BaseOffset(), hasEnded)
	case b.BaseSequence() >= 0 && lostRecords == lost:
		return false
	}
	return p.add(t, b.BaseOffset(), mayHaveEnded)
}

// add plans a marker between t and an offset, unless the snapshot knows that none is lost.
func (p *abortPlanner) add(t transaction, before record.Offset, why evidence) bool {
	within, markers := layout.Span{First: max(t.next, p.snapshot.next), Next: before}, p.snapshot.aborts[t.producer]
	if i, _ := slices.BinarySearch(markers, t.next); i < len(markers) && markers[i] < before {
		why, within = wasAborted, layout.Span{First: markers[i], Next: markers[i] + 1}
	} else if t.next <= p.snapshot.next && !p.snapshot.open[t.producer] {
		return false
	}
	if p.freeOffset(within, nil) < 0 {
		return false
	}
	if p.endings[t.producer] == nil {
		p.endings[t.producer] = &ending{at: math.MaxInt64}
	}
	p.aborts = append(p.aborts, abort{transaction: t, why: why, within: within, ending: p.endings[t.producer]})
	return true
}

// freeOffset returns the first lost offset within a span that is not taken, or -1.
func (p *abortPlanner) freeOffset(within layout.Span, taken map[record.Offset]bool) record.Offset {
	first := sort.Search(len(p.gaps), func(i int) bool { return p.gaps[i].Next > within.First })
	for _, gap := range p.gaps[first:] {
		for at := max(gap.First, within.First); at < min(gap.Next, within.Next); at++ {
			if !taken[at] {
				return at
			}
		}
	}
	return -1
}

// finish returns the markers by offset. Those that no batch of their producer follows get offsets from unused on.
func (p *abortPlanner) finish(unused record.Offset) []abort {
	for _, producer := range slices.Sorted(maps.Keys(p.open)) {
		p.add(p.open[producer], math.MaxInt64, mayHaveEnded)
	}
	aborts := slices.DeleteFunc(p.aborts, func(a abort) bool { return a.why == mayHaveEnded && p.bumpsEpoch[a.producer] })
	slices.SortStableFunc(aborts, func(a, b abort) int { return cmp.Compare(a.why, b.why) })
	taken := map[record.Offset]bool{}
	for i, a := range aborts {
		if a.within.Next == math.MaxInt64 {
			aborts[i].at = unused
			unused++
			continue
		}
		aborts[i].at = p.freeOffset(a.within, taken)
		taken[aborts[i].at] = true
	}
	return p.placeRest(aborts, unused)
}

// placeRest aborts the transactions that got no lost offset together with their producer's next
// records, from which no marker can separate them.
func (p *abortPlanner) placeRest(aborts []abort, unused record.Offset) []abort {
	for i, a := range aborts {
		if a.at >= 0 || p.ruledOut(a, aborts) {
			continue
		}
		later := slices.IndexFunc(aborts, func(b abort) bool { return b.ending == a.ending && b.at >= a.next })
		switch {
		case later >= 0:
			aborts[later].first = min(aborts[later].first, a.first)
		case a.ending.commit:
			aborts[i].at, aborts[i].next, aborts[i].epoch = a.ending.at, a.ending.at, a.ending.epoch
		case a.ending.at == math.MaxInt64:
			last := p.open[a.producer]
			aborts[i].at, aborts[i].next, aborts[i].epoch = unused, last.next, last.epoch
			unused++
		}
	}
	aborts = slices.DeleteFunc(aborts, func(a abort) bool { return a.at < 0 })
	slices.SortStableFunc(aborts, func(a, b abort) int { return cmp.Compare(a.at, b.at) })
	return aborts
}

// ruledOut reports that all lost offsets where a may have ended were markers of other transactions.
func (p *abortPlanner) ruledOut(a abort, all []abort) bool {
	certain := map[record.Offset]bool{}
	for _, other := range all {
		before := layout.Span{First: other.within.First, Next: a.within.First}
		after := layout.Span{First: a.within.Next, Next: other.within.Next}
		if other.why != mayHaveEnded && p.freeOffset(before, nil) < 0 && p.freeOffset(after, nil) < 0 {
			certain[other.at] = true
		}
	}
	return p.freeOffset(a.within, certain) < 0
}

// A repair that is repeated after an interruption no longer sees the gaps that it has filled.
// So the markers that it plans after their gap are stored until they are written.

func pendingAbortsKey(gid uint32) []byte { return append(keys.Log(gid, keys.Repair), 'a') }

func encodePending(aborts []abort, end record.Offset) []byte {
	b := []byte{}
	for _, a := range aborts {
		if a.at < min(a.within.Next, end) {
			continue
		}
		b = binary.BigEndian.AppendUint64(b, uint64(a.producer))
		b = binary.BigEndian.AppendUint16(b, uint16(a.epoch))
		for _, offset := range []record.Offset{a.first, a.next, a.at} {
			b = keys.AppendOffset(b, offset)
		}
	}
	return b
}

// withPending adds the stored markers to a plan. Those beyond the log's end get offsets from unused on.
func withPending(aborts []abort, stored []byte, end, unused record.Offset) []abort {
	for _, a := range aborts {
		unused = max(unused, a.at+1)
	}
	for r := binread.New(stored); r.Len() > 0; {
		a := abort{why: mayHaveEnded}
		a.producer, a.epoch = int64(r.Uint64()), int16(r.Uint16())
		a.first, a.next, a.at = record.Offset(r.Uint64()), record.Offset(r.Uint64()), record.Offset(r.Uint64())
		planned := func(b abort) bool {
			return min(b.at, end) == min(a.at, end) && (a.at < end || b.producer == a.producer)
		}
		if r.Failed() || slices.ContainsFunc(aborts, planned) {
			continue
		}
		if a.at >= end {
			a.at = unused
			unused++
		}
		aborts = append(aborts, a)
	}
	slices.SortStableFunc(aborts, func(a, b abort) int { return cmp.Compare(a.at, b.at) })
	return aborts
}

// snapshot is what a repair needs of a partition's state snapshot; see FORMAT.md. Package
// partitionlog, which writes it, is built on the store.
type snapshot struct {
	headTerm uint32        // of the tier's head; 0: there is none
	next     record.Offset // it knows the transactions below
	open     map[int64]bool
	// aborts has the offsets of each producer's abort markers, ascending.
	aborts map[int64][]record.Offset
}

// readSnapshot returns a zero snapshot if l has no intact one.
func readSnapshot(l *index.Log) (snapshot, error) {
	value, _, err := l.KV.Get(keys.Log(l.GID, keys.Snapshot))
	r := binread.New(value)
	_, generation, parts := r.Uint8(), r.Uint32(), r.Uint16()
	whole := r.Rest()
	for n := uint16(0); n < parts && err == nil; n++ {
		key := binary.BigEndian.AppendUint32(keys.Log(l.GID, keys.Snapshot), generation)
		value, _, err = l.KV.Get(binary.BigEndian.AppendUint16(key, n))
		whole = append(whole, value...)
	}
	return decodeSnapshot(whole), err
}

func decodeSnapshot(b []byte) snapshot {
	const aheadOfLog = 2 // a flag: its aborted transactions are incomplete
	s := snapshot{open: map[int64]bool{}, aborts: map[int64][]record.Offset{}}
	if size := tierHeadBytes + crc32.Size; len(b) > size && b[0] == tierHeadKind {
		s.headTerm, b = termOfHead(b), b[size:]
	}
	r := binread.New(b)
	skip := func(numbers int) {
		for range numbers {
			r.Varint()
		}
	}
	version, flags := r.Uint8(), r.Uint8()
	skip(1) // the log start
	s.next = record.Offset(r.Varint())
	for range r.Count(r.Uvarint(), 1) {
		producer := r.Varint()
		skip(2) // its epochs
		if r.Varint() >= 0 {
			s.open[producer] = true
		}
		skip(2)                  // its last marker and time
		skip(4 * int(r.Uint8())) // its batches
	}
	skip(2 * r.Count(r.Uvarint(), 1)) // the leader epochs
	for range r.Count(r.Uvarint(), 1) {
		producer, _, marker, _ := r.Varint(), r.Varint(), r.Varint(), r.Varint()
		s.aborts[producer] = append(s.aborts[producer], record.Offset(marker))
	}
	if r.Len() != crc32.Size || version != 1 || flags&aheadOfLog != 0 || !checksum.Valid(b) {
		return snapshot{headTerm: s.headTerm}
	}
	return s
}
