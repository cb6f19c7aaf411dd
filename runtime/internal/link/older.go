package link

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A standby may hold the only copy of what its source had before a restore, or before a start from
// an old disk. It then copies no metadata, offsets or trims until the operator has chosen a side.

// namedMax bounds the examples of one kind in a sentence.
const namedMax = 3

// doubt is what an export says against a source. The zero doubt is none.
type doubt struct {
	records  bool // and group offsets: they may be older than the copy's
	metadata bool
	// branches are the source's generations after the one that the link has followed. It is empty
	// if the source does not descend from that.
	branches []lineage.Generation
	// followedAt is the time of the last change of its metadata that the link has followed.
	followedAt time.Time
}

// reached is the time up to which g has the state of its parent; zero if unknown.
func reached(g lineage.Generation) time.Time {
	if g.Cause == lineage.Recovery {
		return time.Time{}
	}
	return later(g.Branch, g.CaughtUp)
}

// restored reports whether the source's branches have brought back what it had at a time. Records
// are copied before the link follows a generation, so that may be between two branches.
func (d doubt) restored(at time.Time) bool {
	since := slices.DeleteFunc(slices.Clone(d.branches), func(g lineage.Generation) bool {
		serving := later(g.Began, reached(g))
		return serving.Before(at) && d.followedAt.Before(serving) // else the original ran beside it
	})
	return at.Before(earliestBranch(since))
}

// doubtAbout compares the source's lineage and progress with those that the link has followed.
func doubtAbout(followed linkmeta.Source, e linkmeta.Export) (d doubt) {
	if len(followed.Lineage) == 0 || len(e.Lineage) == 0 {
		return d
	}
	d.followedAt = time.UnixMilli(followed.Progress.At)
	switch e.Lineage.Compare(followed.Lineage) {
	case lineage.Same:
		d.records = e.History == linkmeta.Lacks || followed.Older != nil
	case lineage.Descendant:
		d.records = true
		d.branches = slices.DeleteFunc(slices.Clone(e.Lineage), func(g lineage.Generation) bool { return followed.Lineage.Has(g.ID) })
	default:
		d.records = true
	}
	branchedLater := followed.Progress.At > 0 && earliestBranch(d.branches).After(d.followedAt)
	d.metadata = d.records && e.History != linkmeta.Contains && !branchedLater
	return d
}

// earliestBranch is the time up to which the generations have everything; zero if there is none.
func earliestBranch(list []lineage.Generation) time.Time {
	if len(list) == 0 {
		return time.Time{}
	}
	return reached(slices.MinFunc(list, func(a, b lineage.Generation) int { return reached(a).Compare(reached(b)) }))
}

// unusable says why a standby copies only records from a source for now.
func unusable(e linkmeta.Export) error {
	switch {
	case dormant(e.Fence):
		return fmt.Errorf("the source is fenced (%s): %s", e.Fence.Kind, e.Fence.Why)
	case len(e.Lineage) > 0 && e.Progress.Epoch == 0:
		return errors.New("the source has no controller; run sluice cluster health there")
	}
	return nil
}

// dormant reports whether a fence keeps a cluster out of all links. An old primary needs them to fail back.
func dormant(f lineage.Fence) bool { return f.Set() && f.By != ownership.ByLink }

// surplus is what a standby has, and its source lacks or has otherwise.
type surplus struct {
	partitions, topics, configs, items, groups []string
}

func divergedPartitions(copied copyState) (names []string) {
	for id, r := range copied.reports {
		if r.Progress.Diverged {
			names = append(names, id.String())
		}
	}
	return names
}

// addMetadata counts an item that only the source has too: it may have been deleted since.
func (a *surplus) addMetadata(plan topicPlan, changed map[string]linkmeta.Item) {
	a.topics = plan.lost
	for _, fewer := range plan.shrink {
		a.topics = append(a.topics, fewer.Name)
	}
	for _, m := range plan.alter {
		a.configs = append(a.configs, m.Topic)
	}
	for key := range changed {
		if kind, _ := linkmeta.SplitKey(key); kind != linkmeta.TransactionalID {
			a.items = append(a.items, key)
		}
	}
}

// addGroups finds those that following the source would take back, or delete.
func (a *surplus) addGroups(ours, theirs map[string]*group, written map[string]offsets) {
	for name, g := range ours {
		for id, at := range g.commits {
			_, ahead := written[name][id]
			if theirs[name].has(id) {
				ahead = theirs[name].commits[id].offset < at.offset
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
			has = append(has, what+" "+some(names))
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
		errOlder, link, state, strings.Join(has, "; "))
}

var errOlder = errors.New("the source is older than this standby")

// some lists the first of names, and counts the others.
func some(names []string) string {
	return plural.Some(slices.Compact(slices.Sorted(slices.Values(names))), namedMax)
}
