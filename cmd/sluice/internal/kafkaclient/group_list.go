package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

// electionMax is how long a list waits for a coordinator.
const electionMax = 2 * failoverMax

// ListedGroup is a group in a list, with its type: classic, consumer, share or
// streams.
type ListedGroup struct {
	kadm.ListedGroup
	Type string
}

// ListGroups lists groups of all types in these states, or in any. It waits out the election of a
// coordinator, whose groups no broker lists meanwhile. With an error it returns those that it found.
func ListGroups(ctx context.Context, cl *kgo.Client, states ...string) ([]ListedGroup, error) {
	var listed []ListedGroup
	var failed error
	once := func(ctx context.Context) ([]ListedGroup, error) { return listGroupsOnce(ctx, cl, states) }
	list := func() error {
		listed, failed = FromAllBrokers(ctx, once)
		return failed
	}
	err := backoff.Retry(ctx, coordwait.For(electionMax), func() error {
		listed = nil
		err := coordwait.ListWhole(ctx, cl, "__consumer_offsets", list)
		if listed == nil && !coordwait.NotReady(err) { // that topic is yet to be created, or the user may not describe it
			return list()
		}
		return err
	})
	if !coordwait.NotReady(err) {
		return listed, Refusal("list groups", failed, "")
	}
	if listed == nil {
		listed, failed = once(ctx)
	}
	missing := fmt.Errorf("groups may be missing: %w; try again, or see sluice cluster health", coordwait.ErrNoCoordinator)
	if coordwait.NotReady(failed) {
		return listed, missing
	}
	return listed, errors.Join(Refusal("list groups", failed, ""), missing)
}

// listGroupsOnce asks for one type after the other, as the answers do not tell it; a broker
// that has only classic groups answers with them each time. What one broker does not tell
// hides nothing of the others. The list is never nil.
func listGroupsOnce(ctx context.Context, cl *kgo.Client, states []string) ([]ListedGroup, error) {
	found := map[string]ListedGroup{}
	var failed error
	for _, kind := range []string{"classic", "consumer", "share", "streams"} {
		listed, err := coordwait.ListGroups(ctx, cl, kmsg.ListGroupsRequest{StatesFilter: states, TypesFilter: []string{kind}})
		if err != nil {
			failed = err // not a Refusal, in which FromAllBrokers would not see a partial answer
		}
		for name, g := range listed {
			if _, ok := found[name]; !ok {
				found[name] = ListedGroup{g, kind}
			}
		}
	}
	all := []ListedGroup{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[name])
	}
	return all, failed
}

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
