package syncer

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A standby may hold the only copy of what its source had before a restore, or before a start from
// an old disk. It then copies no metadata, offsets or trims until the operator has chosen a side.

// surplus is what a standby has, and its source lacks or has otherwise.
type surplus struct {
	partitions, topics, configs, items, groups []string
}

func divergedPartitions(copied copyState) (names []string) {
	for id, r := range copied.Reports {
		if r.Progress.Diverged {
			names = append(names, id.String())
		}
	}
	return names
}

// addMetadata counts an item that only the source has too: it may have been deleted since.
func (a *surplus) addMetadata(plan TopicPlan, changed map[string]linkmeta.Item) {
	a.topics = plan.Lost
	for _, fewer := range plan.shrink {
		a.topics = append(a.topics, fewer.Name)
	}
	for _, m := range plan.Alter {
		a.configs = append(a.configs, m.Topic)
	}
	for key := range changed {
		if kind, _ := linkmeta.SplitKey(key); kind != linkmeta.TransactionalID {
			a.items = append(a.items, key)
		}
	}
}

// addGroups finds those that following the source would take back, or delete.
func (a *surplus) addGroups(ours, theirs map[string]*cluster.Group, written map[string]cluster.Offsets) {
	for name, g := range ours {
		for id, at := range g.Commits {
			_, ahead := written[name][id]
			if theirs[name].Has(id) {
				ahead = theirs[name].Commits[id].Offset < at.Offset
			}
			if ahead {
				a.groups = append(a.groups, name)
				break
			}
		}
	}
}

// verdict returns nil if there is no surplus. source is the source's lineage.
func (a surplus) verdict(link string, source lineage.Lineage) error {
	var has []string
	add := func(what string, names []string) {
		if len(names) > 0 {
			has = append(has, what+" "+finding.Some(names))
		}
	}
	add("records of", a.partitions)
	add("partitions of", a.topics)
	add("the configs of", a.configs)
	add("the offsets of group", a.groups)
	add("the last change of", a.items)
	if len(has) == 0 {
		return nil
	}
	state := "an earlier state"
	if len(source) > 0 {
		state += " in " + source.Current().String()
	}
	return fmt.Errorf("%w; keep the standby's state with sluice link failover %s --force, or the source's with sluice link resume %[2]s --accept-source. The source has gone on from %s, and only the standby has %s",
		ErrOlder, link, state, strings.Join(has, "; "))
}

// ErrOlder stops a pass that would take something from a standby.
var ErrOlder = errors.New("the source is older than this standby")
