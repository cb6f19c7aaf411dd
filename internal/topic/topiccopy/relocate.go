package topicreader

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// This file decides where a position of an earlier copy of a partition lies in the present one. It does no I/O.

// newLog is the present copy of a partition.
type newLog interface {
	// lastBefore returns the last committed record before end, or nil.
	lastBefore(end int64) (*kgo.Record, error)
	// search visits the committed records in [from, end) while visit returns true. It may give up early.
	search(from, end int64, visit func(*kgo.Record) bool) error
	// epochEnd returns where a leader epoch ends, or -1 if the log lacks it.
	epochEnd(epoch int32) (int64, error)
}

// relocation is one position, and what is known of both copies.
type relocation struct {
	position int64
	last     lastRecord
	// first is that of the position's leader epoch, or nil.
	first *epochStart
	// presumed says that an earlier release has stored the position, and that no other copy is on record.
	presumed bool
	// again is topiccopy.Copy.AgainFor. Otherwise the position has come from the source, with the records.
	again bool
	// shift is valid if the earlier copy was promoted.
	shift    topiccopy.Shift
	promoted bool

	log        newLog
	start, end int64
}

// wentBack reports whether a rollback has given the position another offset.
func (r relocation) wentBack() bool {
	return r.promoted && r.position > r.shift.Equal && r.position <= r.shift.End
}

// needs is the offset that the copy must have reached before decide.
func (r relocation) needs() int64 {
	if r.presumed {
		return r.first.From + 1
	}
	if r.wentBack() {
		return r.shift.SourceEnd
	}
	return max(r.position, r.shift.SourceEnd)
}

func (r relocation) decide() (topiccopy.Start, error) {
	if r.presumed {
		other, err := r.beginsOtherwise()
		if other || r.position > r.end {
			return r.fromStart(), err
		}
		return topiccopy.Start{Offset: r.position}, err
	}
	if r.wentBack() {
		return r.translate()
	}
	var found *kgo.Record
	var err error
	if r.last.Run > 0 {
		if found, err = r.log.lastBefore(r.last.Offset + 1); err != nil {
			return topiccopy.Start{}, err
		}
	}
	inPlace := found != nil && found.Offset == r.last.Offset
	same := inPlace && r.last.equals(found)
	switch {
	case same && r.position <= r.end && (found.LeaderEpoch == r.last.Epoch || r.position <= r.shift.Equal && !hasAppendTime(found)):
		return r.afterLast()
	case r.promoted && r.position > r.shift.End && r.shift.SourceEnd <= r.end: // the source may lack its last records
		return r.ifAnchored(r.shift.StartAt(r.shift.SourceEnd, false))
	case r.position > r.end, inPlace && !same, found != nil && !inPlace && found.LeaderEpoch > r.last.Epoch:
		return r.diverged()
	case r.again && !inPlace && r.position > r.start && (r.last.Run > 0 || !r.promoted): // nothing shows that the log is the same
		return r.diverged()
	case r.promoted:
		return r.ifAnchored(topiccopy.Start{Offset: r.position})
	}
	return topiccopy.Start{Offset: r.position}, nil // compaction or retention may have removed the record
}

// afterLast is for a log that has the last record. It may have others where the position has passed aborted ones.
func (r relocation) afterLast() (topiccopy.Start, error) {
	if r.position == r.last.Offset+1 || !r.again {
		return topiccopy.Start{Offset: r.position}, nil
	}
	found, err := r.log.lastBefore(r.position)
	if found != nil && found.Offset > r.last.Offset {
		return topiccopy.Start{Offset: r.last.Offset + 1, Repeats: true}, err
	}
	return topiccopy.Start{Offset: r.position}, err
}

// ifAnchored returns a start that rests on the shift alone, if the log is the one that the shift describes.
func (r relocation) ifAnchored(start topiccopy.Start) (topiccopy.Start, error) {
	if max(start.Offset, start.SkipTo) <= r.start { // it passes over nothing
		return start, nil
	}
	found, err := r.log.lastBefore(min(r.shift.SourceEnd, r.end))
	if !r.shift.Last.Is(found) {
		return r.fromStart(), err
	}
	return start, err
}

func (r relocation) fromStart() topiccopy.Start {
	return topiccopy.Start{Offset: r.start, Repeats: true}
}

// beginsOtherwise reports whether the log has another record where the position's leader epoch began.
// Compaction and retention cannot cause that. A promotion raises the epoch, and its copy back does not.
func (r relocation) beginsOtherwise() (other bool, err error) {
	err = r.log.search(max(r.start, r.first.From), min(r.position, r.end), func(found *kgo.Record) bool {
		other = found.LeaderEpoch < r.first.Epoch || found.Offset == r.first.From && recordSum(found) != r.first.Sum
		return false
	})
	return other, err
}

// diverged is for a log that may have other records before the position.
func (r relocation) diverged() (topiccopy.Start, error) {
	// A source that is back at a disk snapshot reuses leader epochs, which can look like a truncation.
	if r.last.Run == 0 || r.promoted || r.again {
		return r.fromStart(), nil
	}
	end, err := r.log.epochEnd(r.last.Epoch)
	if err != nil || end < 0 || end > r.last.Offset {
		return r.fromStart(), err
	}
	return topiccopy.Start{Offset: end}, nil
}

// translate looks for the last record between the bounds of the position.
func (r relocation) translate() (topiccopy.Start, error) {
	low, high := r.shift.Bounds(r.position)
	if high > r.end {
		return r.diverged()
	}
	if r.last.Run == 0 || low == high && r.shift.Late > 0 { // late writes may follow the record
		return r.ifAnchored(r.shift.StartAt(low, low == high))
	}
	var run lastRecord
	var matches []int64 // the first two
	var seen int64
	var certain bool // other records can have the same content, but hardly the same timestamp too
	err := r.log.search(max(r.start, low-r.last.Run), high, func(found *kgo.Record) bool {
		if run.count(found); found.Offset < low-1 {
			return true
		}
		if seen++; !r.last.equals(found) {
			return true
		}
		if !hasAppendTime(found) && run.Run >= r.last.Run {
			matches, certain = []int64{found.Offset}, true
			return false
		}
		matches = append(matches[:min(len(matches), 1)], found.Offset)
		return true
	})
	switch {
	case err != nil:
		return topiccopy.Start{}, err
	case certain:
		return r.shift.StartAt(matches[0]+1, true), nil
	case len(matches) > 0:
		return r.ifAnchored(r.shift.StartAt(matches[0]+1, len(matches) == 1))
	case seen > high-low: // other records have every offset that it could have
		return r.ifAnchored(topiccopy.Start{Offset: r.shift.Equal, Repeats: true})
	}
	return r.ifAnchored(r.shift.StartAt(low, low == high))
}
