package kafkaclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// Target is where a group's offsets are to go, or where a consumer begins.
type Target struct {
	Kind targetKind
	N    int64 // an offset, a distance, or ms since the epoch
}

type targetKind uint8

const (
	ToStart targetKind = iota
	ToEnd
	ToOffset
	beforeEnd
	ToCommitted // or the end, where nothing is committed
	FromCommitted
	AtTime
	AsPlanned // each row says it
)

func parseTarget(s string) (Target, error) {
	number := func(text string) (int64, bool) {
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil
	}
	rest := ""
	if s != "" {
		rest = s[1:]
	}
	switch {
	case s == "start" || s == "earliest":
		return Target{Kind: ToStart}, nil
	case s == "end" || s == "latest":
		return Target{Kind: ToEnd}, nil
	case strings.HasPrefix(s, "@"):
		if n, ok := number(rest); ok {
			return Target{AtTime, n}, nil
		}
		if t, err := time.Parse(time.RFC3339, rest); err == nil {
			return Target{AtTime, t.UnixMilli()}, nil
		}
	case strings.HasPrefix(s, "-"):
		if n, ok := number(rest); ok {
			return Target{beforeEnd, n}, nil
		}
	case strings.HasPrefix(s, "+"):
		if n, ok := number(rest); ok {
			return Target{FromCommitted, n}, nil
		}
	case strings.HasPrefix(s, "~"):
		if n, ok := number(rest); ok {
			return Target{FromCommitted, -n}, nil
		}
	default:
		if n, ok := number(s); ok {
			return Target{ToOffset, n}, nil
		}
	}
	return Target{}, &cli.UsageError{Err: fmt.Errorf("--to %q: want start, end, N, -N, +N, ~N or @TIME", s)}
}

// offset is where a consumer begins with it.
func (t Target) offset() kgo.Offset {
	at := kgo.NewOffset()
	switch t.Kind {
	case ToStart:
		return at.AtStart()
	case ToEnd:
		return at.AtEnd()
	case beforeEnd:
		return at.AtEnd().Relative(-t.N)
	case AtTime:
		return at.AfterMilli(t.N)
	case ToCommitted:
		return at.AtCommitted()
	}
	return at.At(t.N)
}

// place sets where each row goes, between the start of its partition and its end in
// ends.
func (t Target) place(ctx context.Context, c *kadm.Client, rows []SeekRow, ends kadm.ListedOffsets) error {
	topics := slices.Collect(maps.Keys(ends))
	starts, err := listOffsets(ctx, c.ListStartOffsets, topics)
	if err != nil {
		return Refusal("list offsets", err, "")
	}
	var times kadm.ListedOffsets
	if t.Kind == AtTime {
		if times, err = c.ListOffsetsAfterMilli(ctx, t.N, topics...); err != nil {
			return Refusal("list offsets", err, "")
		}
	}
	for i := range rows {
		r := &rows[i]
		start, ok := starts.Lookup(r.Topic, r.Partition)
		end, ok2 := ends.Lookup(r.Topic, r.Partition)
		if !ok || !ok2 || start.Err != nil || end.Err != nil {
			return fmt.Errorf("list offsets of %s-%d: the partition does not exist or has no leader; see sluice topic describe", r.Topic, r.Partition)
		}
		at := start.Offset
		switch t.Kind {
		case ToEnd:
			at = end.Offset
		case ToOffset:
			at = t.N
		case beforeEnd:
			at = end.Offset - t.N
		case AsPlanned:
			at = r.After
		case ToCommitted:
			if at = r.Before; at < 0 {
				at = end.Offset
			}
		case FromCommitted:
			if r.Before < 0 {
				return fmt.Errorf("shift by %d: no committed offset for %s-%d; reset to an absolute position instead", t.N, r.Topic, r.Partition)
			}
			at = r.Before + t.N
		case AtTime:
			at = end.Offset
			if o, ok := times.Lookup(r.Topic, r.Partition); ok && o.Err == nil && o.Offset >= 0 {
				at = o.Offset
			}
		}
		r.After = min(max(at, start.Offset), end.Offset)
	}
	return nil
}
