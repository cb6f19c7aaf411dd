package topiccopy

import "github.com/twmb/franz-go/pkg/kgo"

// Earlier releases stored positions without the copy that they lie in, and kept no record of copies that
// they replaced.

// Unlabeled is what such a position knows of its leader epoch, which can reveal a copy that is not on record.
type Unlabeled struct {
	// Known says that the rest is set.
	Known bool
	// In the position's own log, the first record in [From, End) had at least this Epoch.
	From, End int64
	Epoch     int32
	// Is, unless it is nil, recognizes the record at From.
	Is func(*kgo.Record) bool
}

// First is the copy that a position of an earlier release must be taken to lie in.
func (c Copy) First() (created int64) {
	for _, e := range c.Earlier {
		if !e.Rehearsal {
			return e.Created
		}
	}
	return c.Created
}

// upgrade gives an Unlabeled position its copy.
func (r *Relocation) upgrade(now Copy) {
	if r.Unlabeled != nil {
		r.Copy = now.First()
		r.Presumed = r.Unlabeled.Known && r.Copy != 0 && r.Copy == now.Created
	}
}

// testPresumed keeps the position unless the log has another record where its leader epoch began.
// Compaction and retention cannot cause that. A promotion raises the epoch, and its copy back does not.
func (d decision) testPresumed() (Outcome, error) {
	if d.Offset <= d.start { // it passes over nothing
		return d.stay(), nil
	}
	u := d.Unlabeled
	other := false
	err := d.log.Search(max(d.start, u.From), min(u.End, d.end), func(found *kgo.Record) bool {
		other = found.LeaderEpoch < u.Epoch || u.Is != nil && found.Offset == u.From && !u.Is(found)
		return false
	})
	if other || d.Offset > d.end {
		return d.fromStart(), err
	}
	return d.stay(), err
}
