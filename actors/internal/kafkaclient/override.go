package kafkaclient

import (
	"context"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// defaultOffsetRetention is Kafka's, for a broker that does not tell its own.
const defaultOffsetRetention = 7 * 24 * time.Hour

// groupChange is what has happened to the group's offset of a partition since this member's last run.
type groupChange string

const (
	unchanged     groupChange = ""
	offsetExpired groupChange = "the group's offset has expired"
	offsetMissing groupChange = "the group has no offset, perhaps because the first commit was interrupted"
	offsetDeleted groupChange = "the group or its offset was deleted"
	offsetMoved   groupChange = "the group's offset was moved by another member or a tool"
	otherGroup    groupChange = "group.id has changed"
	otherCluster  groupChange = "the cluster has changed"
)

// overrides reports whether the group counts, and not the checkpoint.
func (c groupChange) overrides() bool {
	return c != unchanged && c != offsetExpired && c != offsetMissing
}

// groupState is what a member finds when it is first assigned a partition.
type groupState struct {
	cluster, group string
	offset         int64
	// mayHaveExpired says that the member was away for longer than the broker keeps offsets.
	// Nothing else tells an expired offset from a deleted one.
	mayHaveExpired bool
}

// changeTo compares the last commit with the group as it is now.
func (c commitment) changeTo(now groupState, checkpoint int64) groupChange {
	switch {
	case c.Group != "" && c.Group != now.group:
		return otherGroup
	case c.Overridden:
		return offsetMoved
	case now.offset == none && c.Before == none: // or it is deleted, or a new one and c names no group; see upgrade.go
		return offsetMissing
	case now.offset == c.Before || now.offset == c.Now: // also in a cluster that has taken the group over
		return unchanged
	case c.Cluster != "" && c.Cluster != now.cluster:
		return otherCluster
	case now.offset == none && now.mayHaveExpired:
		return offsetExpired
	case now.offset == none:
		return offsetDeleted
	case c.Now != none && c.Now < now.offset && now.offset <= checkpoint: // a power cut has lost the last saves
		return unchanged
	}
	return offsetMoved
}

// offsetRetention asks one of the brokers how long it keeps the offsets of an empty group.
func (m *Monitor) offsetRetention(ctx context.Context, brokers []int32) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	described, _ := kadm.NewClient(m.client).DescribeBrokerConfigs(ctx, brokers[:min(1, len(brokers))]...) // ACLs often deny it
	for _, broker := range described {
		for _, config := range broker.Configs {
			if config.Key != "offsets.retention.minutes" {
				continue
			}
			const minutesMax = 100 * 365 * 24 * 60 // the usual way to say "never" overflows a Duration
			if minutes, err := strconv.ParseInt(config.MaybeValue(), 10, 64); err == nil && minutes > 0 {
				return time.Duration(min(minutes, minutesMax)) * time.Minute
			}
		}
	}
	return defaultOffsetRetention
}
