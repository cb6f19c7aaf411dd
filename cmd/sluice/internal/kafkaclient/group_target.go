package kafkaclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// Target is where a group's offsets are to go, or where a consumer begins.
type Target kafkaadmin.Target

// The kinds of targets.
const (
	ToStart       = kafkaadmin.ToStart
	ToEnd         = kafkaadmin.ToEnd
	ToOffset      = kafkaadmin.ToOffset
	beforeEnd     = kafkaadmin.BeforeEnd
	ToCommitted   = kafkaadmin.ToCommitted
	FromCommitted = kafkaadmin.FromCommitted
	AtTime        = kafkaadmin.AtTime
	AsPlanned     = kafkaadmin.AsPlanned
)

// parseTarget also takes the times of "source rewind", whose local zone and "ago" only a command knows.
func parseTarget(s string) (Target, error) {
	t, err := kafkaadmin.ParseTarget(s)
	if err == nil {
		return Target(t), nil
	}
	if !strings.HasPrefix(s, "@") {
		return Target{}, &cli.UsageError{Err: fmt.Errorf("--to %w", err)}
	}
	r, err := rewind.ParseRequest(s, nil, time.Now())
	if err != nil {
		return Target{}, &cli.UsageError{Err: err}
	}
	return Target{Kind: AtTime, N: max(r.Time.UnixMilli(), 0)}, nil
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
func (t Target) place(ctx context.Context, cl *kgo.Client, rows []SeekRow, ends kadm.ListedOffsets) error {
	c := kadm.NewClient(cl)
	topics := slices.Collect(maps.Keys(ends))
	starts, err := listOffsets(ctx, c.ListStartOffsets, topics)
	if err != nil {
		return Refusal("list offsets", err, "")
	}
	bounds := kafkaadmin.Bounds{Starts: starts, Ends: ends}
	if t.Kind == AtTime {
		if bounds.Times, err = c.ListOffsetsAfterMilli(ctx, t.N, topics...); err != nil {
			return Refusal("list offsets", err, "")
		}
	}
	if kafkaadmin.Target(t).Relative() {
		if bounds.Gaps, err = gapquery.All(ctx, cl, ends); err != nil {
			return Refusal("list offset gaps", err, "")
		}
	}
	for i := range rows {
		if rows[i].After, err = kafkaadmin.Target(t).Resolve(kafkaadmin.Move(rows[i]), bounds); err != nil {
			return err
		}
	}
	return nil
}
