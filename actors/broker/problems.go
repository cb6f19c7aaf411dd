package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// A report names alikeMax problems that are alike. Beyond problemsMax it names only those that
	// make the node unready or need a restart. It counts the others.
	alikeMax, problemsMax = 3, 100
	problemBytesMax       = 2000
)

// ActorProblems are the problems of a node's actor tree as the node reports them.
func ActorProblems(found []health.Problem) []health.Problem {
	var r HealthReport
	for _, p := range found {
		// An agent decides on readiness itself: another sink of a group may do the work.
		p.Blocks = p.Failed && !p.Under("agent") || p.Cause == health.ActorDown && costsLeadership(p)
		if !p.Failed && p.Under("agent") {
			p.NeedsRestart = false // a component may hang on its server
		}
		r.add(p)
	}
	return r.Problems
}

// StoreProblems is the damage to a node's store that needs an operator.
func StoreProblems(store *persistence.Store) []health.Problem {
	if err := store.Damage(); err != nil {
		return []health.Problem{{Cause: health.DamagedStore, Reason: err.Error()}}
	}
	return nil
}

// costsLeadership says whether p is about an actor that a partition's leader needs. Stalled work
// costs none: its cause is mostly in the data or outside, and would meet the next leader too.
func costsLeadership(p health.Problem) bool {
	return p.Cause != health.Stalled && slices.Contains([]string{"broker", "partition", "controller", "group", "share", "txn"}, p.Kind)
}

// areAlike reports whether q may be counted with p: health treats them the same.
func areAlike(p, q health.Problem) bool {
	return p.Cause == q.Cause && p.Kind == q.Kind && p.Subject == q.Subject &&
		p.Failed == q.Failed && p.Background == q.Background && p.NeedsRestart == q.NeedsRestart
}

// add names a problem, or counts it with the last one that is like it.
func (r *HealthReport) add(p health.Problem) {
	alike, last := 0, len(r.Problems)-1
	for i, named := range r.Problems {
		if areAlike(named, p) {
			alike, last = alike+1, i
		}
	}
	if alike == alikeMax || len(r.Problems) >= problemsMax && !p.Blocks && !p.NeedsRestart {
		r.Problems[last].More++
		return
	}
	p.Reason = topologies.Redact(p.Reason) // it may quote a secret that only this node knows
	if len(p.Reason) > problemBytesMax {
		p.Reason = strings.ToValidUTF8(p.Reason[:problemBytesMax], "") + "…"
	}
	r.Problems = append(r.Problems, p)
}

// lossWarningLasts lets the next working day see what has happened in the night.
const lossWarningLasts = 24 * time.Hour

// recentLosses are the partitions that this run of the node has come to lead with a log that may lack committed records.
type recentLosses struct {
	mu sync.Mutex
	at map[partition.ID]time.Time
}

func (l *recentLosses) add(id partition.ID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil {
		l.at = map[partition.ID]time.Time{}
	}
	l.at[id] = now
}

// warnings has at most one.
func (l *recentLosses) warnings(now time.Time) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.at, func(_ partition.ID, at time.Time) bool { return now.Sub(at) > lossWarningLasts })
	if len(l.at) == 0 {
		return nil
	}
	var names []string
	for id := range l.at {
		names = append(names, id.String())
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("%s (%s) had no other replica, and may lack acknowledged records: the node started on an empty data directory, or not on its latest one. "+
		"If that was a mistake, see docs/operate/node-failures.md#copies-of-a-data-directory",
		plural.Count(len(names), "partition"), plural.Some(names, namedReplicas))}
}

// unreadyNamedMax bounds the groups that a HealthReport names.
const unreadyNamedMax = 10

// UnreadyGroups are the streams groups that this node coordinates and that need an operator, by name.
// It does not block.
func (c *Coordination) UnreadyGroups() (list []group.Unready) {
	for _, ref := range c.Groups() {
		list = append(list, ref.Unready()...)
	}
	slices.SortFunc(list, func(a, b group.Unready) int { return strings.Compare(a.Group, b.Group) })
	return list
}

// GroupWarnings describe the UnreadyGroups of a node of the cluster, which may be this one.
func (b *Broker) GroupWarnings(node int32) []string { return b.Watchdog.report(node).GroupWarnings }

func groupWarnings(unready []group.Unready) (warnings []string) {
	for i, g := range unready {
		if i == unreadyNamedMax {
			return append(warnings, fmt.Sprintf("sluice health names %s that cannot work", plural.Count(len(unready)-i, "more streams group")))
		}
		warnings = append(warnings, g.Reason)
	}
	return warnings
}
