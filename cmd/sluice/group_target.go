package main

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

// target is where a group's offsets are to go, or where a consumer begins.
type target struct {
	kind targetKind
	n    int64 // an offset, a distance, or ms since the epoch
}

type targetKind uint8

const (
	toStart targetKind = iota
	toEnd
	toOffset
	beforeEnd
	toCommitted // or the end, where nothing is committed
	fromCommitted
	atTime
	asPlanned // each row says it
)

func parseTarget(s string) (target, error) {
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
		return target{kind: toStart}, nil
	case s == "end" || s == "latest":
		return target{kind: toEnd}, nil
	case strings.HasPrefix(s, "@"):
		if n, ok := number(rest); ok {
			return target{atTime, n}, nil
		}
		if t, err := time.Parse(time.RFC3339, rest); err == nil {
			return target{atTime, t.UnixMilli()}, nil
		}
	case strings.HasPrefix(s, "-"):
		if n, ok := number(rest); ok {
			return target{beforeEnd, n}, nil
		}
	case strings.HasPrefix(s, "+"):
		if n, ok := number(rest); ok {
			return target{fromCommitted, n}, nil
		}
	case strings.HasPrefix(s, "~"):
		if n, ok := number(rest); ok {
			return target{fromCommitted, -n}, nil
		}
	default:
		if n, ok := number(s); ok {
			return target{toOffset, n}, nil
		}
	}
	return target{}, &cli.UsageError{Err: fmt.Errorf("--to %q: want start, end, N, -N, +N, ~N or @TIME", s)}
}

// offset is where a consumer begins with it.
func (t target) offset() kgo.Offset {
	at := kgo.NewOffset()
	switch t.kind {
	case toStart:
		return at.AtStart()
	case toEnd:
		return at.AtEnd()
	case beforeEnd:
		return at.AtEnd().Relative(-t.n)
	case atTime:
		return at.AfterMilli(t.n)
	case toCommitted:
		return at.AtCommitted()
	}
	return at.At(t.n)
}

// place sets where each row goes, between the start of its partition and its end in
// ends.
func (t target) place(ctx context.Context, c *kadm.Client, rows []seekRow, ends kadm.ListedOffsets) error {
	topics := slices.Collect(maps.Keys(ends))
	starts, err := listOffsets(ctx, c.ListStartOffsets, topics)
	if err != nil {
		return refusal("list offsets", err, "")
	}
	var times kadm.ListedOffsets
	if t.kind == atTime {
		if times, err = c.ListOffsetsAfterMilli(ctx, t.n, topics...); err != nil {
			return refusal("list offsets", err, "")
		}
	}
	for i := range rows {
		r := &rows[i]
		start, ok := starts.Lookup(r.Topic, r.Partition)
		end, ok2 := ends.Lookup(r.Topic, r.Partition)
		if !ok || !ok2 || start.Err != nil || end.Err != nil {
			return fmt.Errorf("list offsets of %s-%d: the broker does not know it", r.Topic, r.Partition)
		}
		at := start.Offset
		switch t.kind {
		case toEnd:
			at = end.Offset
		case toOffset:
			at = t.n
		case beforeEnd:
			at = end.Offset - t.n
		case asPlanned:
			at = r.After
		case toCommitted:
			if at = r.Before; at < 0 {
				at = end.Offset
			}
		case fromCommitted:
			if r.Before < 0 {
				return fmt.Errorf("move by %d: nothing is committed for %s-%d", t.n, r.Topic, r.Partition)
			}
			at = r.Before + t.n
		case atTime:
			at = end.Offset
			if o, ok := times.Lookup(r.Topic, r.Partition); ok && o.Err == nil && o.Offset >= 0 {
				at = o.Offset
			}
		}
		r.After = min(max(at, start.Offset), end.Offset)
	}
	return nil
}
