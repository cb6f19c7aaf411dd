package replica_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// disk stands in for a store with one log: what was submitted is there after a
// while, in order, and some of it is not when the process or the machine stops
// before.
type disk struct {
	w     *world
	host  *host
	lazy  bool
	seen  image // what reads see
	safe  image // what is there when the machine has stopped
	next  record.Offset
	large []*operation // submitted, with entries: in their order
	small []*operation // without
	ahead []*operation // seen, and not yet safe

	largeAt, smallAt int64
	// unclean: the log may lack what was acknowledged. The store says so until
	// the member has noted it.
	unclean bool
}

// image is what a disk holds.
type image struct {
	entries []entry // ascending; without those that were given back
	start   record.Offset
	end     record.Offset
	last    persistence.EntryID
	kv      map[string]string
}

type entry struct {
	persistence.Entry
	data []byte
	cut  bool
	anew bool // no entry, but the mark behind which the log begins anew
}

// operation is a write, as it was submitted.
type operation struct {
	entries []entry
	sets    []persistence.KV
	deletes []string
	trims   []record.Offset
	strict  bool // safe before it is answered for
	done    func()
}

func newDisk(w *world, h *host, lazy bool) *disk {
	d := &disk{w: w, host: h, lazy: lazy}
	d.seen.kv = map[string]string{}
	d.safe.kv = map[string]string{}
	return d
}

func (i *image) clone() image {
	out := *i
	out.entries = slices.Clone(i.entries)
	out.kv = maps.Clone(i.kv)
	return out
}

// apply does the first n entries of o, and the rest of it if these are all.
func (i *image) apply(o *operation, n int) {
	for _, e := range o.entries[:n] {
		if e.anew {
			i.entries, i.end, i.last = nil, e.Base, persistence.EntryID{Index: e.Index, Term: e.Term}
			i.kv["m"] = string(persistence.Mark{EntryID: i.last, Next: e.Base}.Encode())
			continue
		}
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
			i.entries = slices.DeleteFunc(i.entries, func(e entry) bool { return e.Count() == 0 && e.Index == index })
		}
		delete(i.kv, k)
	}
	for _, to := range o.trims {
		i.start = max(i.start, to)
		i.entries = slices.DeleteFunc(i.entries, func(e entry) bool { return e.Count() > 0 && e.Last < to })
	}
}

// Count of records.
func (e *entry) Count() int { return int(e.Last - e.Base + 1) }

func (i *image) mark() persistence.Mark {
	if v, ok := i.kv["m"]; ok {
		m, err := persistence.DecodeMark([]byte(v))
		if err != nil {
			panic(err)
		}
		return m
	}
	return persistence.Mark{}
}

// submit takes a write of the member's, as Store.Submit does.
func (d *disk) submit(w *replica.Write) { d.hand(w, func() { d.host.stored(w) }) }

// submitOwn takes a write of the owner's.
func (d *disk) submitOwn(w *replica.Write) { d.hand(w, func() {}) }

func (d *disk) hand(w *replica.Write, done func()) {
	o := &operation{done: done, strict: w.Strict}
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Cut || a.Anew {
			d.next = a.Base
		}
		a.Base = d.next
		d.next += record.Offset(a.Count)
		if a.Count > 0 && record.Batch(a.Payload).BaseOffset() != a.Base {
			d.w.violate("node %d stores entry %d at offset %d, and its leader gave it %d", d.host.id, a.Index, a.Base, record.Batch(a.Payload).BaseOffset())
		}
		o.entries = append(o.entries, entry{
			Entry: persistence.Entry{Base: a.Base, Last: a.Base + record.Offset(a.Count) - 1, Bytes: len(a.Payload), MaxTime: a.MaxTime, Index: a.Index, Term: a.Term, Type: a.Type},
			data:  slices.Clone(a.Payload), cut: a.Cut, anew: a.Anew,
		})
	}
	o.sets = slices.Clone(w.Sets)
	for _, k := range w.Deletes {
		o.deletes = append(o.deletes, string(k))
	}
	for _, t := range w.Trims {
		o.trims = append(o.trims, t.To)
	}
	life := d.host.life
	queue, at := &d.small, &d.smallAt
	if len(o.entries) > 0 || d.lazy && d.orders(o) {
		queue, at = &d.large, &d.largeAt
	}
	if queue == &d.small {
		d.overtakes(o)
	}
	*queue = append(*queue, o)
	*at = max(*at, d.w.now+d.w.diskDelay()+d.host.slow)
	d.w.at(*at, func() {
		if d.host.life != life {
			return
		}
		first := (*queue)[0]
		*queue = (*queue)[1:]
		d.land(first)
		first.done()
	})
}

// overtakes objects to a write that is not ordered with those of entries, and sets
// what one of them sets, too: which of the two is there in the end, nobody knows.
func (d *disk) overtakes(o *operation) {
	for _, kv := range o.sets {
		for _, before := range d.large {
			if slices.ContainsFunc(before.sets, func(was persistence.KV) bool { return string(was.Key) == string(kv.Key) }) {
				d.w.violate("node %d sets %q, and may be overtaken by a write of entries that sets it too", d.host.id, kv.Key)
			}
		}
	}
}

// orders says whether o changes what moves with the entries of a lazy log.
func (d *disk) orders(o *operation) bool {
	if len(o.trims) > 0 {
		return true
	}
	for _, kv := range o.sets {
		if kv.Key[0] != persistence.KeyHardState {
			return true
		}
	}
	return len(o.deletes) > 0
}

func (o *operation) hard() bool {
	return slices.ContainsFunc(o.sets, func(kv persistence.KV) bool { return kv.Key[0] == persistence.KeyHardState })
}

func (d *disk) land(o *operation) {
	d.seen.apply(o, len(o.entries))
	if d.lazy && (o.strict || o.hard()) && (len(o.entries) > 0 || d.orders(o)) {
		d.sync() // hard state is safe when it is answered for, and what goes with it and before it too
		d.safe.apply(o, len(o.entries))
		d.noted(o)
		return
	}
	if !d.lazy || !d.orders(o) && len(o.entries) == 0 {
		d.safe.apply(o, len(o.entries))
		d.noted(o)
		return
	}
	d.ahead = append(d.ahead, o)
	if len(d.ahead) == 1 {
		life := d.host.life
		d.w.at(d.w.now+d.w.pick(int64(second)), func() {
			if d.host.life == life {
				d.sync()
			}
		})
	}
}

func (d *disk) sync() {
	for _, o := range d.ahead {
		d.safe.apply(o, len(o.entries))
		d.noted(o)
	}
	d.ahead = nil
}

func (d *disk) noted(o *operation) {
	for _, kv := range o.sets {
		if d.host.member != nil && string(kv.Key) == string(d.host.member.UncleanKey()) {
			d.unclean = false
		}
	}
}

// killed is what a stop of the process leaves: some of what was on its way is
// there all the same.
func (d *disk) killed() {
	for _, queue := range [][]*operation{d.large, d.small} {
		for range int(d.w.pick(int64(len(queue)) + 1)) {
			d.land(queue[0])
			queue = queue[1:]
		}
		if len(queue) > 0 && len(queue[0].entries) > 1 {
			d.torn(queue[0])
		}
	}
	d.settle()
}

// stopped is what a stop of the machine leaves.
func (d *disk) stopped() {
	if d.lazy {
		for range int(d.w.pick(int64(len(d.ahead)) + 1)) {
			d.safe.apply(d.ahead[0], len(d.ahead[0].entries))
			d.ahead = d.ahead[1:]
		}
		if len(d.ahead) > 0 && len(d.ahead[0].entries) > 1 {
			d.safe.apply(d.ahead[0], int(d.w.pick(int64(len(d.ahead[0].entries)))))
		}
		d.unclean = true
	} else {
		for range int(d.w.pick(int64(len(d.large)) + 1)) {
			d.safe.apply(d.large[0], len(d.large[0].entries))
			d.large = d.large[1:]
		}
		if len(d.large) > 0 && len(d.large[0].entries) > 1 {
			d.safe.apply(d.large[0], int(d.w.pick(int64(len(d.large[0].entries)))))
		}
	}
	for range int(d.w.pick(int64(len(d.small)) + 1)) {
		d.safe.apply(d.small[0], 0)
		d.small = d.small[1:]
	}
	d.seen, d.ahead = d.safe.clone(), nil
	d.settle()
}

// torn is a write of which only the beginning is there.
func (d *disk) torn(o *operation) {
	part := &operation{entries: o.entries[:int(d.w.pick(int64(len(o.entries))))]}
	d.land(part)
}

// settle begins another life: nothing is on its way.
func (d *disk) settle() {
	d.large, d.small, d.next = nil, nil, d.seen.end
	d.largeAt, d.smallAt = d.w.now, d.w.now
	if d.lazy && len(d.ahead) > 0 {
		d.sync() // the store syncs what it finds
	}
}

// damage takes the newest entries away, and says so.
func (d *disk) damage() {
	d.killed()
	first := 0
	for first < len(d.seen.entries) && d.seen.entries[first].Index <= d.seen.mark().Index {
		first++
	}
	keep := first + int(d.w.pick(int64(len(d.seen.entries)-first)+1))
	if keep < len(d.seen.entries) {
		e := d.seen.entries[keep]
		d.seen.entries = slices.Clip(d.seen.entries[:keep])
		d.seen.end = e.Base
		d.seen.last = d.seen.mark().EntryID
		if keep > 0 && d.seen.entries[keep-1].Index > d.seen.last.Index {
			d.seen.last = persistence.EntryID{Index: d.seen.entries[keep-1].Index, Term: d.seen.entries[keep-1].Term}
		}
	}
	d.safe, d.next, d.unclean = d.seen.clone(), d.seen.end, true
}

// What raftstate.Log wants.

func (d *disk) Name() string                         { return fmt.Sprint("log of ", d.host.id) }
func (d *disk) Start() record.Offset                 { return d.seen.start }
func (d *disk) Next() record.Offset                  { return d.seen.end }
func (d *disk) LastEntry() persistence.EntryID       { return d.seen.last }
func (d *disk) Mark() (persistence.Mark, error)      { return d.seen.mark(), nil }
func (d *disk) StateKey(f byte, more ...byte) []byte { return append([]byte{f}, more...) }
func (d *disk) ForgetRecordless(e persistence.Entry) []byte {
	return binary.BigEndian.AppendUint64([]byte{'n'}, e.Index)
}

func recordlessKey(k string) (index uint64, ok bool) {
	if len(k) != 9 || k[0] != 'n' {
		return 0, false
	}
	return binary.BigEndian.Uint64([]byte(k[1:])), true
}

func (d *disk) Get(key []byte) ([]byte, bool, error) {
	v, ok := d.seen.kv[string(key)]
	return []byte(v), ok, nil
}

func (d *disk) Recordless(fn func(persistence.Entry) error) error {
	for _, e := range d.seen.entries {
		if e.Count() == 0 {
			if err := fn(e.Entry); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *disk) Find(from record.Offset) (persistence.Entry, bool, error) {
	at := sort.Search(len(d.seen.entries), func(k int) bool { return d.seen.entries[k].Last >= from })
	for ; at < len(d.seen.entries); at++ {
		if e := d.seen.entries[at]; e.Count() > 0 {
			return e.Entry, true, nil
		}
	}
	return persistence.Entry{}, false, nil
}

func (d *disk) Before(to record.Offset) (persistence.Entry, bool, error) {
	for k := len(d.seen.entries) - 1; k >= 0; k-- {
		if e := d.seen.entries[k]; e.Count() > 0 && e.Last < to {
			return e.Entry, true, nil
		}
	}
	return persistence.Entry{}, false, nil
}

var errGone = errors.New("no such entry")

func (d *disk) find(id persistence.EntryID) (*entry, error) {
	at := sort.Search(len(d.seen.entries), func(k int) bool { return d.seen.entries[k].Index >= id.Index })
	if at == len(d.seen.entries) || d.seen.entries[at].Index != id.Index || d.seen.entries[at].Term != id.Term {
		return nil, errGone
	}
	return &d.seen.entries[at], nil
}

func (d *disk) Read(e persistence.Entry, buf []byte) ([]byte, error) {
	found, err := d.find(persistence.EntryID{Index: e.Index, Term: e.Term})
	if err == nil {
		err = d.host.checksum(e)
	}
	if err != nil {
		return nil, err
	}
	return append(buf, found.data...), nil
}

func (d *disk) ReadEntries(from, to record.Offset, max int) (entries []persistence.Entry, data []byte, err error) {
	for _, e := range d.seen.entries {
		switch {
		case e.Count() == 0 || e.Last < from:
		case e.Last >= to || len(data) > 0 && len(data)+len(e.data) > max:
			return entries, data, nil
		default:
			if err := d.host.checksum(e.Entry); err != nil {
				return nil, nil, err
			}
			entries, data = append(entries, e.Entry), append(data, e.data...)
		}
	}
	return entries, data, nil
}
