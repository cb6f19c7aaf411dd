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

// parseTarget also takes the times of "source rewind", whose local zone and "ago" only a command knows.
func parseTarget(s string) (kafkaadmin.Target, error) {
	t, err := kafkaadmin.ParseTarget(s)
	if err == nil {
		return t, nil
	}
	if !strings.HasPrefix(s, "@") {
		return kafkaadmin.Target{}, &cli.UsageError{Err: fmt.Errorf("--to %w", err)}
	}
	r, err := rewind.ParseRequest(s, nil, time.Now())
	if err != nil {
		return kafkaadmin.Target{}, &cli.UsageError{Err: err}
	}
	return kafkaadmin.Target{Kind: kafkaadmin.AtTime, N: max(r.Time.UnixMilli(), 0)}, nil
}

// startAt is where a consumer begins with t.
func startAt(t kafkaadmin.Target) kgo.Offset {
	at := kgo.NewOffset()
	switch t.Kind {
	case kafkaadmin.ToStart:
		return at.AtStart()
	case kafkaadmin.ToEnd:
		return at.AtEnd()
	case kafkaadmin.BeforeEnd:
		return at.AtEnd().Relative(-t.N)
	case kafkaadmin.AtTime:
		return at.AfterMilli(t.N)
	case kafkaadmin.ToCommitted:
		return at.AtCommitted()
	}
	return at.At(t.N)
}

// resolve sets where t takes each row, between the start of its partition and its end in ends.
func resolve(ctx context.Context, cl *kgo.Client, t kafkaadmin.Target, rows []kafkaadmin.Move, ends kadm.ListedOffsets) error {
	c := kadm.NewClient(cl)
	topics := slices.Collect(maps.Keys(ends))
	starts, err := listOffsets(ctx, c.ListStartOffsets, topics)
	if err != nil {
		return Refusal("list offsets", err, "")
	}
	bounds := kafkaadmin.Bounds{Starts: starts, Ends: ends}
	if t.Kind == kafkaadmin.AtTime {
		if bounds.Times, err = c.ListOffsetsAfterMilli(ctx, t.N, topics...); err != nil {
			return Refusal("list offsets", err, "")
		}
	}
	if t.Relative() {
		if bounds.Gaps, err = gapquery.All(ctx, cl, ends); err != nil {
			return Refusal("list offset gaps", err, "")
		}
	}
	for i := range rows {
		if rows[i].After, err = t.Resolve(rows[i], bounds); err != nil {
			return err
		}
	}
	return nil
}
