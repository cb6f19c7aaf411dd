package kafkaclient

import (
	"context"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// addGaps asks the leaders of topics for their offset gaps.
func addGaps(ctx context.Context, client kmsg.Requestor, warn io.Writer, topics []TopicRow) {
	var from kadm.Offsets
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.End > p.Start {
				from.AddOffset(t.Name, p.Partition, p.Start, -1)
			}
		}
	}
	gaps, err := gapquery.From(ctx, client, from)
	warnOfGaps(warn, err)
	for _, t := range topics {
		for i, p := range t.Partitions {
			t.Partitions[i].Gaps = gaps[t.Name][p.Partition]
		}
	}
}

func warnOfGaps(warn io.Writer, err error) {
	if err != nil {
		_, _ = fmt.Fprintln(warn, "warning: the counts may include offsets without records:", Refusal("list offset gaps", err, ""))
	}
}
