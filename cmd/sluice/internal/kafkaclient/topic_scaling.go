package kafkaclient

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// addScaling says of topics that were scaled in order what waits, and for what.
func addScaling(ctx context.Context, client *kgo.Client, warn io.Writer, to []kafkaadmin.Topic) {
	groupOffsets := sync.OnceValue(func() kadm.FetchOffsetsResponses {
		groups, err := kafkaadmin.ListGroups(ctx, client)
		if err != nil { // a topic is described also while a coordinator is offline
			_, _ = fmt.Fprintln(warn, "warning: more groups may wait for new partitions:", Worded(err))
		}
		var names []string
		for _, g := range groups {
			names = append(names, g.Group)
		}
		return kadm.NewClient(client).FetchManyOffsets(ctx, names...)
	})
	for i := range to {
		if generations, scaled := to[i].AllConfigs["scale.generations"]; scaled {
			to[i].Scaling = scaling(to[i].Name, generationsOf(generations), groupOffsets())
		}
	}
}

// generation is a number of partitions that a topic had, with its seals.
type generation struct {
	partitions int
	seals      []int64
}

// generationsOf reads "2=100,-1 6".
func generationsOf(text string) (list []generation) {
	for one := range strings.FieldsSeq(text) {
		count, seals, sealed := strings.Cut(one, "=")
		g := generation{}
		g.partitions, _ = strconv.Atoi(count)
		for seal := range strings.SplitSeq(seals, ",") {
			if n, err := strconv.ParseInt(seal, 10, 64); sealed && err == nil {
				g.seals = append(g.seals, n)
			}
		}
		list = append(list, g)
	}
	return list
}

func scaling(topic string, generations []generation, groups kadm.FetchOffsetsResponses) (lines []string) {
	for n := range len(generations) - 1 {
		g, next := generations[n], generations[n+1].partitions
		open := 0
		for _, seal := range g.seals {
			if seal == -1 {
				open++
			}
		}
		switch {
		case next < g.partitions:
			lines = append(lines, fmt.Sprintf("shrinking from %s to %d: waiting for %d with records, producers or lagging groups; retention or sluice topic trim empties them", plural.Count(g.partitions, "partition"), next, open))
			continue
		case open > 0:
			lines = append(lines, fmt.Sprintf("grew from %s to %d: groups get the new ones once no producer uses the old count (scale.settle.ms)", plural.Count(g.partitions, "partition"), next))
			continue
		}
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			if !begins(groups[group].Fetched[topic], g.partitions) {
				continue
			}
			for p, seal := range g.seals {
				if o, ok := groups[group].Fetched.Lookup(topic, int32(p)); ok && o.At < seal {
					lines = append(lines, fmt.Sprintf("group %s gets partitions %d to %d when it has read partition %d up to %d; it is at %d", group, g.partitions, next-1, p, seal, o.At))
				}
			}
		}
	}
	return lines
}

// begins says whether a group has yet to begin a partition from number from on.
func begins(at map[int32]kadm.OffsetResponse, from int) bool {
	for p, o := range at {
		if int(p) >= from && o.At == 0 {
			return true
		}
	}
	return false
}
