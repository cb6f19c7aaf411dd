package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// simDisk stands in for a store with one log: what was submitted is there after
// a while, in order, and some of it is not when the process stops before.
type simDisk struct {
	n     *simNode
	image image
	next  record.Offset
	large []*operation // with entries, in their order
	small []*operation // without

	largeAt, smallAt int64
}

// image is what a disk holds.
type image struct {
	entries []simEntry // ascending; without those that were given back
	start   record.Offset
	end     record.Offset
	last    persistence.EntryID
	kv      map[string]string
}

type simEntry struct {
	persistence.Entry
	data []byte
	cut  bool
}

func (e *simEntry) count() int { return int(e.Last - e.Base + 1) }

// operation is a write, as it was submitted.
type operation struct {
	anew    *persistence.Append
	entries []simEntry
	sets    []persistence.KV
	deletes []string
	trims   []record.Offset
	done    func()
}

func newSimDisk(n *simNode) *simDisk {
	return &simDisk{n: n, image: image{kv: map[string]string{}}}
}

// apply does the first so many entries of o, and the rest of it if these are all.
func (i *image) apply(o *operation, n int) {
	if o.anew != nil {
		i.entries, i.end, i.last = nil, o.anew.Base, persistence.EntryID{Index: o.anew.Index, Term: o.anew.Term}
		m := persistence.Mark{EntryID: i.last, Next: i.end}
		i.kv[string(persistence.KeyMark)] = string(m.Encode())
	}
	for _, e := range o.entries[:n] {
		if e.cut {
			at := sort.Search(len(i.entries), func(k int) bool { return i.entries[k].Index >= e.Index })
			i.entries = slices.Clip(i.entries[:at])
		}
		i.entries = append(i.entries, e)
		i.end, i.last = e.Last+1, persistence.EntryID{Index: e.Index, Term: e.Term}
	}
	if n < len(o.entries) {
		return
	}
	for _, kv := range o.sets {
		i.kv[string(kv.Key)] = string(kv.Value)
	}
	for _, k := range o.deletes {
		if index, ok := recordlessKey(k); ok {
			i.entries = slices.DeleteFunc(i.entries, func(e simEntry) bool { return e.count() == 0 && e.Index == index })
		}
		delete(i.kv, k)
	}
	for _, to := range o.trims {
		i.start = max(i.start, to)
		i.entries = slices.DeleteFunc(i.entries, func(e simEntry) bool { return e.count() > 0 && e.Last < to })
	}
}

// hand takes a write, as Store.Submit does.
func (d *simDisk) hand(w *persistence.Write, done func()) {
	o := &operation{done: done}
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Anew {
			d.next = a.Base
			anew := *a
			o.anew = &anew
			continue
		}
		if a.Cut {
			d.next = a.Base
		}
		a.Base = d.next
		d.next += record.Offset(a.Count)
		if first := a.Base + record.Offset(a.Skip); a.Count > 0 && record.Batch(a.Payload).BaseOffset() != first {
			d.n.w.violate("node %d stores entry %d at offset %d, and its leader gave it %d", d.n.id, a.Index, first, record.Batch(a.Payload).BaseOffset())
		}
		o.entries = append(o.entries, simEntry{
			Entry: persistence.Entry{Base: a.Base, Last: a.Base + record.Offset(a.Count) - 1, Bytes: len(a.Payload), MaxTime: a.MaxTime, Index: a.Index, Term: a.Term, Type: a.Type},
			data:  slices.Clone(a.Payload), cut: a.Cut,
		})
	}
	for _, kv := range w.Sets {
		o.sets = append(o.sets, persistence.KV{Key: slices.Clone(kv.Key), Value: slices.Clone(kv.Value)})
	}
	for _, k := range w.Deletes {
		o.deletes = append(o.deletes, string(k))
	}
	for _, t := range w.Trims {
		o.trims = append(o.trims, t.To)
	}
	world, life := d.n.w, d.n.life
	queue, at := &d.small, &d.smallAt
	if len(w.Appends) > 0 {
		queue, at = &d.large, &d.largeAt
	}
	*queue = append(*queue, o)
	delay := ms/2 + world.pick(5*ms)
	if world.chance(world.fates.stall) {
		delay = world.pick(2 * second)
	}
	*at = max(*at, world.now+delay)
	world.at(*at, func() {
		if d.n.life != life {
			return
		}
		first := (*queue)[0]
		*queue = (*queue)[1:]
		d.image.apply(first, len(first.entries))
		first.done()
	})
}

// killed is what a stop of the process leaves: some of what was on its way is
// there all the same.
func (d *simDisk) killed() {
	w := d.n.w
	for _, queue := range [][]*operation{d.large, d.small} {
		for range int(w.pick(int64(len(queue)) + 1)) {
			d.image.apply(queue[0], len(queue[0].entries))
			queue = queue[1:]
		}
		if len(queue) > 0 && len(queue[0].entries) > 1 && queue[0].anew == nil { // torn
			part := &operation{entries: queue[0].entries[:int(w.pick(int64(len(queue[0].entries))))]}
			if len(part.entries) > 0 { // the first frame carries them
				part.sets = queue[0].sets
			}
			d.image.apply(part, len(part.entries))
		}
	}
	d.large, d.small, d.next = nil, nil, d.image.end
	d.largeAt, d.smallAt = w.now, w.now
}

// damage takes the newest entries away.
func (d *simDisk) damage() {
	i := &d.image
	mark, _ := d.Mark()
	first := 0
	for first < len(i.entries) && i.entries[first].Index <= mark.Index {
		first++
	}
	keep := first + int(d.n.w.pick(int64(len(i.entries)-first)+1))
	if keep == len(i.entries) {
		return
	}
	// What has no records goes, too, if compaction has dropped what was before it:
	// it would not lie where the log ends.
	i.end = mark.Next
	for _, e := range i.entries[:keep] {
		if e.count() > 0 {
			i.end = e.Last + 1
		}
	}
	for keep > first && i.entries[keep-1].count() == 0 && i.entries[keep-1].Base != i.end {
		keep--
	}
	i.entries = slices.Clip(i.entries[:keep])
	i.last = mark.EntryID
	if keep > 0 && i.entries[keep-1].Index > i.last.Index {
		i.last = persistence.EntryID{Index: i.entries[keep-1].Index, Term: i.entries[keep-1].Term}
	}
	d.next = i.end
}

// What a journal has.

func (d *simDisk) Name() string                         { return fmt.Sprint("log of ", d.n.id) }
func (d *simDisk) Start() record.Offset                 { return d.image.start }
func (d *simDisk) Next() record.Offset                  { return d.image.end }
func (d *simDisk) Rewritten() record.Offset             { return 0 }
func (d *simDisk) LastEntry() persistence.EntryID       { return d.image.last }
func (d *simDisk) StateKey(f byte, more ...byte) []byte { return append([]byte{f}, more...) }
func (d *simDisk) ForgetRecordless(e persistence.Entry) []byte {
	return binary.BigEndian.AppendUint64([]byte{'n'}, e.Index)
}

func recordlessKey(k string) (index uint64, ok bool) {
	if len(k) != 9 || k[0] != 'n' {
		return 0, false
	}
	return binary.BigEndian.Uint64([]byte(k[1:])), true
}

func (d *simDisk) Mark() (persistence.Mark, error) {
	v, ok := d.image.kv[string(persistence.KeyMark)]
	if !ok {
		return persistence.Mark{}, nil
	}
	return persistence.DecodeMark([]byte(v))
}

func (d *simDisk) Get(key []byte) ([]byte, bool, error) {
	v, ok := d.image.kv[string(key)]
	return []byte(v), ok, nil
}

func (d *simDisk) Recordless(fn func(persistence.Entry) error) error {
	for _, e := range d.image.entries {
		if e.count() == 0 {
			if err := fn(e.Entry); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *simDisk) Find(from record.Offset) (found persistence.Entry, ok bool, err error) {
	err = d.Entries(from, func(e persistence.Entry) bool {
		found, ok = e, true
		return false
	})
	return found, ok, err
}

func (d *simDisk) Before(to record.Offset) (persistence.Entry, bool, error) {
	for k := len(d.image.entries) - 1; k >= 0; k-- {
		if e := d.image.entries[k]; e.count() > 0 && e.Last < to {
			return e.Entry, true, nil
		}
	}
	return persistence.Entry{}, false, nil
}

func (d *simDisk) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	for _, e := range d.image.entries {
		if e.count() > 0 && e.Last >= max(from, d.image.start) && !fn(e.Entry) {
			return nil
		}
	}
	return nil
}

var errGone = errors.New("no such entry")

func (d *simDisk) Read(e persistence.Entry, buf []byte) ([]byte, error) {
	at := sort.Search(len(d.image.entries), func(k int) bool { return d.image.entries[k].Index >= e.Index })
	if at == len(d.image.entries) || d.image.entries[at].Index != e.Index || d.image.entries[at].Term != e.Term {
		return nil, errGone
	}
	return append(buf, d.image.entries[at].data...), nil
}

func (d *simDisk) ReadBatches(from, to record.Offset, max int, buf []byte) ([]byte, error) {
	for _, e := range d.image.entries {
		if e.count() == 0 || e.Last < from {
			continue
		}
		if e.Base >= to || len(buf) > 0 && len(buf)+len(e.data) > max {
			break
		}
		buf = append(buf, e.data...)
	}
	return buf, nil
}

func (d *simDisk) ReadEntries(from, to record.Offset, max int) (entries []persistence.Entry, data []byte, err error) {
	for _, e := range d.image.entries {
		switch {
		case e.count() == 0 || e.Last < from:
		case e.Last >= to || len(data) > 0 && len(data)+len(e.data) > max:
			return entries, data, nil
		default:
			entries, data = append(entries, e.Entry), append(data, e.data...)
		}
	}
	return entries, data, nil
}

func (*simDisk) LostBelow(record.Offset) (record.Offset, error) { return 0, nil }

func (*simDisk) Repaired(func(first, next record.Offset) bool) {}
