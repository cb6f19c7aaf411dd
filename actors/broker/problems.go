package broker

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/health"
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
func ActorProblems(found []health.NodeProblem) []health.NodeProblem {
	var r HealthReport
	for _, p := range found {
		// An agent decides on readiness itself: another sink of a group may do the work.
		p.Unready = p.Failed && !p.Under("agent") || p.Cause == health.ActorDown && costsLeadership(p)
		if !p.Failed && p.Under("agent") {
			p.NeedsRestart = false // a component may hang on its server
		}
		r.add(p)
	}
	return r.Problems
}

// StoreProblems is the damage to a node's store that needs an operator.
func StoreProblems(store *persistence.Store) []health.NodeProblem {
	if err := store.Damage(); err != nil {
		return []health.NodeProblem{{Cause: health.DamagedStore, Text: err.Error()}}
	}
	return nil
}

// costsLeadership says whether p is about an actor that a partition's leader needs. Stalled work
// costs none: its cause is mostly in the data or outside, and would meet the next leader too.
func costsLeadership(p health.NodeProblem) bool {
	return p.Cause != health.Stalled && slices.Contains([]string{"broker", "partition", "controller", "group", "share", "txn"}, p.Kind)
}

// areAlike reports whether q may be counted with p: health treats them the same.
func areAlike(p, q health.NodeProblem) bool {
	return p.Cause == q.Cause && p.Kind == q.Kind && p.Subject == q.Subject &&
		p.Failed == q.Failed && p.Background == q.Background && p.NeedsRestart == q.NeedsRestart
}

// add names a problem, or counts it with the last one that is like it.
func (r *HealthReport) add(p health.NodeProblem) {
	alike, last := 0, len(r.Problems)-1
	for i, named := range r.Problems {
		if areAlike(named, p) {
			alike, last = alike+1, i
		}
	}
	if alike == alikeMax || len(r.Problems) >= problemsMax && !p.Unready && !p.NeedsRestart {
		r.Problems[last].More++
		return
	}
	p.Text = topologies.Redact(p.Text) // it may quote a secret that only this node knows
	if len(p.Text) > problemBytesMax {
		p.Text = strings.ToValidUTF8(p.Text[:problemBytesMax], "") + "…"
	}
	r.Problems = append(r.Problems, p)
}
