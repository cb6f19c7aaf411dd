package kafkaadmin

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Target is where a reset puts a group's offsets.
type Target struct {
	Kind TargetKind
	N    int64 // an offset, a distance, or ms since the epoch
}

// TargetKind says what a Target's N means.
type TargetKind uint8

// The kinds of targets.
const (
	ToStart TargetKind = iota
	ToEnd
	ToOffset
	BeforeEnd
	ToCommitted // or the end, where nothing is committed
	FromCommitted
	AtTime
	AsPlanned // Move.After says it
)

// ParseTarget reads start, end, an offset N, -N (before the end), +N and ~N (forward and back
// from the committed offset), or @TIME in RFC 3339 or in ms since the epoch.
func ParseTarget(s string) (Target, error) {
	switch s {
	case "start", "earliest":
		return Target{Kind: ToStart}, nil
	case "end", "latest":
		return Target{Kind: ToEnd}, nil
	}
	if text, ok := strings.CutPrefix(s, "@"); ok {
		// ListOffsets takes negative times for requests of other kinds.
		if t, err := time.Parse(time.RFC3339, text); err == nil {
			return Target{AtTime, max(t.UnixMilli(), 0)}, nil
		}
	}
	for _, form := range []struct {
		prefix string
		kind   TargetKind
		sign   int64
	}{{"@", AtTime, 1}, {"-", BeforeEnd, 1}, {"+", FromCommitted, 1}, {"~", FromCommitted, -1}, {"", ToOffset, 1}} {
		if text, ok := strings.CutPrefix(s, form.prefix); ok {
			if n, err := strconv.ParseInt(text, 10, 64); err == nil {
				return Target{form.kind, form.sign * n}, nil
			}
		}
	}
	return Target{}, fmt.Errorf("%q: want start, end, N, -N, +N, ~N or @TIME", s)
}

// Relative reports whether N is a distance.
func (t Target) Relative() bool { return t.Kind == BeforeEnd || t.Kind == FromCommitted }

// Move is the reset of one partition.
type Move struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before"` // -1: nothing is committed
	After     int64  `json:"after"`
}

// MoveFrom returns the move of a partition that begins at its committed offset.
func MoveFrom(committed kadm.OffsetResponses, topic string, partition int32) Move {
	m := Move{Topic: topic, Partition: partition, Before: -1}
	if o, ok := committed.Lookup(topic, partition); ok && o.Err == nil {
		m.Before = o.At
	}
	return m
}

// Bounds are what the partitions hold. Times, the first offsets at or after a Target's time,
// are needed for AtTime only. Distances and lags leave out the Gaps.
type Bounds struct {
	Starts, Ends, Times kadm.ListedOffsets
	Gaps                gapquery.Gaps
}

// Range returns the start and end offset of a partition.
func (b Bounds) Range(topic string, partition int32) (start, end int64, err error) {
	first, hasStart := b.Starts.Lookup(topic, partition)
	last, hasEnd := b.Ends.Lookup(topic, partition)
	if !hasStart || !hasEnd || first.Err != nil || last.Err != nil {
		return 0, 0, fmt.Errorf("list offsets of %s-%d: the partition does not exist or has no leader; see sluice topic describe", topic, partition)
	}
	return first.Offset, last.Offset, nil
}

// Resolve returns the offset to which t takes m's partition, between its start and its end.
func (t Target) Resolve(m Move, b Bounds) (int64, error) {
	start, end, err := b.Range(m.Topic, m.Partition)
	if err != nil {
		return 0, err
	}
	at, gaps := end, b.Gaps[m.Topic][m.Partition]
	switch t.Kind {
	case ToStart:
		at = start
	case ToOffset:
		at = t.N
	case BeforeEnd:
		at = gaps.Shift(end, -t.N)
	case AsPlanned:
		at = m.After
	case ToCommitted:
		if m.Before >= 0 {
			at = m.Before
		}
	case FromCommitted:
		if m.Before < 0 {
			return 0, fmt.Errorf("shift by %d: no committed offset for %s-%d; reset to an absolute position instead", t.N, m.Topic, m.Partition)
		}
		at = gaps.Shift(m.Before, t.N)
	case AtTime:
		found, ok := b.Times.Lookup(m.Topic, m.Partition)
		if ok && found.Err != nil { // taking the end would skip records
			return 0, fmt.Errorf("find the time in %s-%d: %w", m.Topic, m.Partition, found.Err)
		}
		if ok && found.Offset >= 0 {
			at = found.Offset
		}
	}
	return min(max(at, start), end), nil
}
