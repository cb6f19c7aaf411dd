package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// listLagTimeout bounds the extra requests of `group list`: a partition without a
// leader must not hold up the list.
const listLagTimeout = 5 * time.Second

// groupWithLag is a row of `group list`. Lag is -1 when it is unknown for any partition.
type groupWithLag struct {
	ListedGroup
	Lag int64
}

// withLag adds each group's total lag. A failure leaves lags unknown and is reported
// on warn, because the list is still correct without them.
func withLag(ctx context.Context, cl *kgo.Client, warn io.Writer, listed []ListedGroup) []groupWithLag {
	ctx, cancel := context.WithTimeout(ctx, listLagTimeout)
	defer cancel()
	names := make([]string, len(listed))
	for i, g := range listed {
		names[i] = g.Group
	}
	described, err := Groups(ctx, cl, warn, names, true)
	if err != nil {
		_, _ = fmt.Fprintf(warn, "warning: the lag of some groups is unknown (%s); see sluice group describe NAME\n", cli.FirstLine(err.Error()))
	}
	lags := map[string]int64{}
	for _, g := range described {
		if !g.LagUnknown {
			lags[g.Name] = g.Total
		}
	}
	rows := make([]groupWithLag, len(listed))
	for i, g := range listed {
		lag, ok := lags[g.Group]
		if !ok {
			lag = -1
		}
		rows[i] = groupWithLag{g, lag}
	}
	return rows
}
