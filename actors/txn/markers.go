package txn

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

// tagHistory is a tagged field of the stored value.
const tagHistory = 1002

// history tells apart the transactions of one producer epoch, for partitions that lose markers.
type history struct {
	// decided is the timestamp of the last transaction's markers. It rises with each; 0: unknown.
	decided int64
	// aborts has each partition's last abort marker, or a bound for it. Copies of a value share it.
	aborts map[Partition]producers.Abort
}

func (h *history) decide(wall int64) {
	// A clock that was once wrong must not date markers in the future.
	if h.decided++; h.decided < wall || h.decided > wall+producers.MaxSkewMillis {
		h.decided = wall
	}
}

// noteAbort precedes Marked, whose write stores the offset.
func (c *Coordinator) noteAbort(m Marker, at record.Offset) {
	t := c.txns[m.ID]
	if m.Version >= versionBumps || t == nil || t.producer != m.Producer || t.epoch != m.Epoch {
		return
	}
	// Unlike a time, the offset of the next marker still bounds an abort once the log is trimmed.
	if _, byTime := t.history.aborts[m.Partition].After(); byTime || !m.Commit {
		t.history.setAbort(m.Partition, producers.Abort(at))
	}
}

func (h *history) setAbort(p Partition, a producers.Abort) {
	if h.aborts == nil {
		h.aborts = map[Partition]producers.Abort{}
	}
	h.aborts[p] = a
}

func (h *history) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(h.decided))
	for _, p := range slices.SortedFunc(maps.Keys(h.aborts), compare) {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(p.Topic))), p.Topic...)
		b = binary.BigEndian.AppendUint32(b, uint32(p.Index))
		b = binary.BigEndian.AppendUint64(b, uint64(h.aborts[p]))
	}
	return b
}

func decodeHistory(b []byte) history {
	r := binread.New(b)
	h := history{decided: int64(r.Uint64())}
	for r.Len() > 0 && !r.Failed() {
		p := Partition{Topic: string(r.Take(int(r.Uint16()))), Index: int32(r.Uint32())}
		h.setAbort(p, producers.Abort(r.Uint64()))
	}
	if r.Failed() {
		return history{}
	}
	return h
}

// pendingMarkers has the work of each marker, from its first attempt until its partition has it.
// Readers of committed records wait that long. No key is Missed.
type pendingMarkers map[Marker]*supervise.Work

func (p pendingMarkers) sent(by *supervise.Incarnation, m Marker) {
	m.Missed = false
	if p[m] == nil {
		p[m] = by.Work("writing a transaction marker to " + m.Partition.String())
		p[m].Begin()
	}
}

func (p pendingMarkers) answered(m Marker, done bool, err error) {
	m.Missed = false
	switch work := p[m]; {
	case work == nil: // it was sent twice
	case done:
		work.Done()
		delete(p, m)
	default:
		work.Attempted(err)
	}
}

func (p pendingMarkers) drop() {
	for _, work := range p {
		work.Done()
	}
	clear(p)
}
