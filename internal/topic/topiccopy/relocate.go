package topiccopy

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file decides, for every reader, where a position of an earlier copy of a partition lies in the
// present one. It does no I/O: a reader supplies its Position and a Log.
//
// The rule throughout: a position may pass over a record only if the log shows that it was delivered.
// Where nothing does, reading goes back, and records repeat.

// Position is what a reader has stored of a partition.
type Position struct {
	// Offset is that of the next record.
	Offset int64
	// Copy is the Created of the copy that Offset lies in, or 0 for a log that no link has made.
	Copy int64
	Last Delivered
	// ChecksEpoch says that the reader's client finds a truncation itself, by the leader epoch of its first fetch.
	ChecksEpoch bool
	// Unlabeled replaces Copy for a position that was stored without one; see upgrade.go.
	Unlabeled *Unlabeled
}

// Delivered identifies the last record before a position.
type Delivered struct {
	Offset int64
	Epoch  int32
	// Is recognizes the record. It is nil if the record is unknown.
	Is func(*kgo.Record) bool
	// Run counts the consecutive records with its timestamp that end with it, which tells equal ones
	// apart. It is 0 unless Is also recognizes the record at another offset.
	Run int64
}

// Log looks up records in the present copy of a partition. A lookup that finds less than there is
// costs repeats, and loses nothing.
type Log interface {
	// LastBefore returns the last record before end, or nil. It may look at the offset end-1 only.
	LastBefore(end int64) (*kgo.Record, error)
	// Search visits the records in [from, end) while visit returns true. It may give up early.
	Search(from, end int64, visit func(*kgo.Record) bool) error
	// EpochEnd returns where a leader epoch ends, or -1.
	EpochEnd(epoch int32) (int64, error)
	// Anchored returns an offset, at most end, before which a is known to be the last record. It is -1
	// if the log is not known to have a.
	Anchored(a Anchor, end int64) (int64, error)
}

// HasAppendTime means that a copy of r would have got another timestamp.
func HasAppendTime(r *kgo.Record) bool { return r.Attrs.TimestampType() == 1 }

// Relocation is one position, and what is known of both copies.
type Relocation struct {
	Position
	// Presumed says that the position is only taken to lie in the present copy, which Decide tests.
	Presumed bool
	// Again is Copy.AgainFor. Otherwise the position has come from the source, with the records.
	Again bool
	// Shift is valid if the earlier copy was Promoted.
	Shift    Shift
	Promoted bool
}

// Relocate returns false if p is known to lie in c, and needs no decision.
func (c Copy) Relocate(p Position, partition int32) (Relocation, bool) {
	r := Relocation{Position: p}
	r.upgrade(c)
	r.Again = c.AgainFor(r.Copy)
	r.Shift, r.Promoted = c.ShiftOf(r.Copy, partition)
	return r, r.Presumed || c.Replaces(r.Copy)
}

// WentBack reports whether a rollback has given the position another offset.
func (r Relocation) WentBack() bool {
	return r.Promoted && r.Offset > r.Shift.Equal && r.Offset <= r.Shift.End
}

// Needs is the offset that the copy must have reached before Decide, which would otherwise take a
// record that is yet to be copied for a lost one.
func (r Relocation) Needs() int64 {
	switch {
	case r.Presumed:
		return min(r.Unlabeled.From+1, r.Offset)
	case r.restsOnShift():
		return cmp.Or(r.Shift.Last.End, r.Shifted().Offset)
	case r.WentBack():
		return r.Shift.SourceEnd
	}
	return max(r.Offset, r.Shift.SourceEnd)
}

// restsOnShift reports whether offsets may have changed, and there is no record to search for.
func (r Relocation) restsOnShift() bool { return r.Promoted && r.Last.Run == 0 }

// Shifted is the lowest offset that the shift allows for the position.
func (r Relocation) Shifted() Start {
	low, high := r.Shift.Bounds(r.Offset)
	return r.Shift.StartAt(low, low == high && r.Offset <= r.Shift.End)
}

// Outcome is the result of Decide.
type Outcome struct {
	Start
	// Unconfirmed says that the log does not bear the position out, so Start is the log's.
	Unconfirmed bool
}

// Decide returns where reading continues in log, which has the offsets in [start, end). It depends on
// nothing else, so a reader may let a lookup fail, fetch the answer, and call it again.
func (r Relocation) Decide(log Log, start, end int64) (Outcome, error) {
	d := decision{r, log, start, end}
	switch {
	case r.Presumed:
		return d.testPresumed()
	case r.restsOnShift():
		return d.ifAnchored(r.Shifted())
	case r.WentBack():
		return d.translate()
	}
	return d.compareInPlace()
}

// decision is one call of Decide.
type decision struct {
	Relocation
	log        Log
	start, end int64
}

func (d decision) stay() Outcome { return Outcome{Start: Start{Offset: d.Offset}} }

func (d decision) fromStart() Outcome {
	return Outcome{Start: Start{Offset: d.start, Repeats: true}, Unconfirmed: true}
}

// compareInPlace is for a position whose last record has kept its offset, if the log has it.
func (d decision) compareInPlace() (Outcome, error) {
	var found *kgo.Record
	if d.Last.Is != nil {
		var err error
		if found, err = d.log.LastBefore(d.Last.Offset + 1); err != nil {
			return Outcome{}, err
		}
	}
	inPlace := found != nil && found.Offset == d.Last.Offset
	same := inPlace && d.Last.Is(found)
	laterEpoch := found != nil && found.LeaderEpoch > d.Last.Epoch
	switch {
	// Equal content alone may be chance, so the epoch must agree too, or the shift and the timestamp.
	case same && d.Offset <= d.end && (found.LeaderEpoch == d.Last.Epoch || d.Offset <= d.Shift.Equal && !HasAppendTime(found)):
		return d.afterLast()
	// The reader has had records that never went back, so the source's later ones are new to it.
	case d.Promoted && d.Offset > d.Shift.End && d.Shift.SourceEnd <= d.end:
		return d.ifAnchored(d.Shifted())
	case d.Offset > d.end, inPlace && !same, !inPlace && laterEpoch:
		return d.diverged(laterEpoch)
	// The source may have reused its offsets, and nothing shows that the log is the same.
	case d.Again && !inPlace && d.Offset > d.start:
		return d.fromStart(), nil
	case d.Promoted:
		return d.ifAnchored(d.stay().Start)
	}
	return d.stay(), nil // compaction or retention may have removed the record
}

// afterLast is for a log that has the last record. It may have others where the position has passed aborted ones.
func (d decision) afterLast() (Outcome, error) {
	if d.Offset == d.Last.Offset+1 || !d.Again {
		return d.stay(), nil
	}
	found, err := d.log.LastBefore(d.Offset)
	if found != nil && found.Offset > d.Last.Offset {
		return Outcome{Start: Start{Offset: d.Last.Offset + 1, Repeats: true}}, err
	}
	return d.stay(), err
}

// diverged is for a log that may have other records before the position. laterEpoch says that one of
// them is of a later leader, as after a truncation.
func (d decision) diverged(laterEpoch bool) (Outcome, error) {
	switch {
	// A source that is back at a disk snapshot reuses leader epochs, which can look like a truncation.
	case d.Last.Is == nil, d.Promoted, d.Again:
		return d.fromStart(), nil
	case d.ChecksEpoch && laterEpoch:
		return d.stay(), nil
	}
	end, err := d.log.EpochEnd(d.Last.Epoch)
	if err != nil || end < 0 || end > d.Last.Offset {
		return d.fromStart(), err
	}
	return Outcome{Start: Start{Offset: end}}, nil
}

// ifAnchored returns a start that rests on the shift alone, if the log is the one that the shift describes.
func (d decision) ifAnchored(start Start) (Outcome, error) {
	if max(start.Offset, start.SkipTo) <= d.start { // it passes over nothing
		return Outcome{Start: start}, nil
	}
	known, err := d.log.Anchored(d.Shift.Last, min(d.Shift.SourceEnd, d.end))
	if err != nil || known < 0 {
		return d.fromStart(), err
	}
	// Beyond that, the markers and aborted records after the anchor may have given way to other records.
	start.Offset = min(start.Offset, known)
	start.SkipTo = min(start.SkipTo, known)
	if start.SkipTo <= start.SkipFrom {
		start.SkipFrom, start.SkipTo = 0, 0
	}
	return Outcome{Start: start}, nil
}

// translate looks for the last record between the bounds of the position.
func (d decision) translate() (Outcome, error) {
	low, high := d.Shift.Bounds(d.Offset)
	if high > d.end {
		return d.fromStart(), nil
	}
	if low == high && d.Shift.Late > 0 { // late writes may follow the record
		return d.ifAnchored(d.Shifted())
	}
	var runAt time.Time
	var run, seen int64
	var matches []int64 // the first two
	var certain bool    // other records can have the same content, but hardly the same timestamp too
	err := d.log.Search(max(d.start, low-d.Last.Run), high, func(found *kgo.Record) bool {
		if !found.Timestamp.Equal(runAt) {
			runAt, run = found.Timestamp, 0
		}
		run++
		if found.Offset < low-1 {
			return true
		}
		seen++
		if !d.Last.Is(found) {
			return true
		}
		if !HasAppendTime(found) && run >= d.Last.Run {
			matches, certain = []int64{found.Offset}, true
			return false
		}
		matches = append(matches[:min(len(matches), 1)], found.Offset)
		return true
	})
	switch {
	case err != nil:
		return Outcome{}, err
	case certain:
		return Outcome{Start: d.Shift.StartAt(matches[0]+1, true)}, nil
	case len(matches) > 0:
		return d.ifAnchored(d.Shift.StartAt(matches[0]+1, len(matches) == 1))
	case seen > high-low: // other records have every offset that it could have
		return d.ifAnchored(Start{Offset: d.Shift.Equal, Repeats: true})
	}
	return d.ifAnchored(d.Shifted())
}
