package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/laggroup"
	"github.com/sluicehq/sluice/internal/text/plural"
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

// ResolveAll sets where t takes each move, between the start of its partition and its end in ends.
// The bounds have the gaps if t is relative, or with withGaps.
func (t Target) ResolveAll(ctx context.Context, cl *kgo.Client, moves []Move, ends kadm.ListedOffsets, withGaps bool) (b Bounds, err error) {
	c, topics := kadm.NewClient(cl), slices.Collect(maps.Keys(ends))
	b.Ends = ends
	b.Starts, err = ListOffsets(ctx, c.ListStartOffsets, topics)
	if err == nil && t.Kind == AtTime {
		b.Times, err = c.ListOffsetsAfterMilli(ctx, t.N, topics...)
	}
	if err != nil {
		return b, requestError("list offsets", err)
	}
	if t.Relative() || withGaps {
		if b.Gaps, err = gapquery.All(ctx, cl, ends); err != nil {
			return b, requestError("list offset gaps", err)
		}
	}
	for i := range moves {
		if moves[i].After, err = t.Resolve(moves[i], b); err != nil {
			return b, &MoveError{err}
		}
	}
	return b, nil
}

// Why a group cannot be reset.
var (
	ErrShareGroup = errors.New("it is a share group, which has no committed offsets")
	ErrNoOffsets  = errors.New("it has no committed offsets")
)

// MembersError refuses the reset of a group whose members would commit over the new offsets.
type MembersError struct{ Members []Member }

func (e *MembersError) Error() string {
	return "it has " + plural.Count(len(e.Members), "member") + "; stop the consumers first"
}

// MoveError says why a partition cannot be moved as asked.
type MoveError struct{ error }

func (e *MoveError) Unwrap() error { return e.error }

// Reset asks where a group's offsets would go.
type Reset struct {
	Group   string
	To      Target
	Only    []Selection // none: the partitions with committed offsets
	Planned []Move      // for AsPlanned; none may be outside Only

	MustExist bool // otherwise the commit creates the group
	WithGaps  bool // in the plan's Bounds
}

// Plan is a reset that has been checked: its group had no members, and each move names another
// partition and ends within it.
type Plan struct {
	Group  string
	Moves  []Move
	Bounds Bounds
	// OnlyShowsLag says that a topic channel commits the group's offsets, and does not follow them.
	OnlyShowsLag bool
}

// Plan resolves the target for each partition. It changes nothing.
func (r Reset) Plan(ctx context.Context, cl *kgo.Client) (Plan, error) {
	c, p := kadm.NewClient(cl), Plan{Group: r.Group}
	committed, err := r.committed(ctx, cl)
	if err != nil {
		return p, err
	}
	p.OnlyShowsLag = slices.ContainsFunc(committed.Sorted(), func(o kadm.OffsetResponse) bool { return o.Metadata == laggroup.Metadata })
	if p.Moves, err = r.moves(ctx, c, committed); err != nil {
		return p, err
	}
	moved := kadm.TopicsSet{}
	for i, m := range p.Moves {
		if moved.Lookup(m.Topic, m.Partition) {
			return p, &MoveError{fmt.Errorf("%s-%d is named twice", m.Topic, m.Partition)}
		}
		moved.Add(m.Topic, m.Partition)
		if err := committed[m.Topic][m.Partition].Err; err != nil { // taking it for uncommitted could skip records
			return p, requestError(fmt.Sprintf("fetch the committed offset of %s-%d", m.Topic, m.Partition), err)
		}
		p.Moves[i].Before = MoveFrom(committed, m.Topic, m.Partition).Before
	}
	if _, err := ListTopics(ctx, c, moved.Topics()...); err != nil {
		return p, err
	}
	ends, err := ListOffsets(ctx, c.ListEndOffsets, moved.Topics())
	if err != nil {
		return p, requestError("list offsets", err)
	}
	p.Bounds, err = r.To.ResolveAll(ctx, cl, p.Moves, ends, r.WithGaps)
	return p, err
}

// committed returns the offsets of the group, if it may be reset.
func (r Reset) committed(ctx context.Context, cl *kgo.Client) (kadm.OffsetResponses, error) {
	switch g, err := DescribeGroup(ctx, cl, r.Group); {
	case err != nil && (r.MustExist || !errors.Is(err, kerr.GroupIDNotFound)):
		return nil, requestError("describe group "+r.Group, err)
	case g.Type == "share":
		return nil, ErrShareGroup
	case len(g.Members) > 0:
		return nil, &MembersError{g.Members}
	}
	committed, err := kadm.NewClient(cl).FetchOffsets(ctx, r.Group)
	return committed, requestError("fetch offsets of group "+r.Group, err)
}

// moves lists the partitions that are to move, at least one, with the topics in the order given.
func (r Reset) moves(ctx context.Context, c *kadm.Client, committed kadm.OffsetResponses) (moves []Move, err error) {
	chosen := committed.Partitions()
	if len(r.Only) > 0 {
		if chosen, err = Select(ctx, c, r.Only...); err != nil {
			return nil, err
		}
	}
	for _, m := range r.Planned {
		if len(r.Only) > 0 && !chosen.Lookup(m.Topic, m.Partition) {
			return nil, &MoveError{fmt.Errorf("%s-%d is in the plan, but not among the selected partitions", m.Topic, m.Partition)}
		}
		moves = append(moves, m)
	}
	if r.To.Kind != AsPlanned {
		for _, t := range chosen.Sorted() {
			for _, p := range t.Partitions {
				moves = append(moves, Move{Topic: t.Topic, Partition: p})
			}
		}
	}
	if len(moves) == 0 {
		return nil, ErrNoOffsets
	}
	rank := func(m Move) int {
		return slices.IndexFunc(r.Only, func(s Selection) bool { return s.Topic == m.Topic })
	}
	slices.SortStableFunc(moves, func(a, b Move) int { return rank(a) - rank(b) })
	return moves, nil
}

// Confirm fails unless p, planned from previewed, does exactly what that showed. It reads the
// committed offsets again, so that a commit during the planning is not overwritten.
func (p Plan) Confirm(ctx context.Context, cl *kgo.Client, previewed []Move) error {
	committed, err := Reset{Group: p.Group}.committed(ctx, cl)
	if err != nil {
		return err
	}
	for i, m := range p.Moves {
		switch was, before := previewed[i], MoveFrom(committed, m.Topic, m.Partition).Before; {
		case before != was.Before:
			return &MoveError{fmt.Errorf("the committed offset of %s-%d is %d, and was %d in the preview", m.Topic, m.Partition, before, was.Before)}
		case m.After != was.After:
			start, end, _ := p.Bounds.Range(m.Topic, m.Partition) // planning has checked it
			return &MoveError{fmt.Errorf("offset %d is outside %s-%d, which holds %d to %d", was.After, m.Topic, m.Partition, start, end)}
		}
	}
	return nil
}

// Commit commits the moves. The coordinator refuses them if a consumer has joined since the plan.
// If only some are committed, the error is a RequestError that says so.
func (p Plan) Commit(ctx context.Context, cl *kgo.Client) error {
	offsets := kadm.Offsets{}
	for _, m := range p.Moves {
		offsets.AddOffset(m.Topic, m.Partition, m.After, -1)
	}
	answers, err := kadm.NewClient(cl).CommitOffsets(ctx, p.Group, offsets)
	failed := slices.DeleteFunc(answers.Sorted(), func(o kadm.OffsetResponse) bool { return o.Err == nil })
	if len(failed) == 0 || len(failed) == len(p.Moves) {
		return cmp.Or(err, answers.Error())
	}
	first := failed[0]
	return requestError(fmt.Sprintf("%d of %d partitions were not reset, among them %s-%d", len(failed), len(p.Moves), first.Topic, first.Partition), first.Err)
}
