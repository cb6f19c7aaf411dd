package broker

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// The causes of a Problem, besides those of package supervise.
const (
	causeDisk   = "slow_disk"
	causeDamage = "damaged_replica"
	causeStore  = "damaged_store"
	causeLink   = "broken_link"
)

const (
	// A report names alikeMax problems that are alike. Beyond problemsMax it names only those that
	// make the node unready. It counts the others.
	alikeMax, problemsMax = 3, 100
	problemBytesMax       = 2000
)

// ActorProblems are the problems of a node's actor tree as the node reports them.
func ActorProblems(found []supervise.Problem) []Problem {
	var r HealthReport
	for _, p := range found {
		// An agent decides on readiness itself: another sink of a group may do the work.
		unready := p.Failed && !p.Under("agent") || p.Cause == supervise.Down && costsLeadership(p)
		r.add(Problem{
			Cause: string(p.Cause), Text: p.Path + " " + p.Why, Unready: unready,
			Actor: p.Path, Kind: p.Kind, Subject: p.Subject, Failed: p.Failed,
		})
	}
	return r.Problems
}

// StoreProblems is the damage to a node's store that needs an operator.
func StoreProblems(store *persistence.Store) []Problem {
	if err := store.Damage(); err != nil {
		return []Problem{{Cause: causeStore, Text: err.Error()}}
	}
	return nil
}

// costsLeadership says whether p is about an actor that a partition's leader needs. Stalled work
// costs none: its cause is mostly in the data or outside, and would meet the next leader too.
func costsLeadership(p supervise.Problem) bool {
	return p.Cause != supervise.Stalled && slices.Contains([]string{"broker", "partition", "controller", "group", "share", "txn"}, p.Kind)
}

// add names a problem, or counts it with the last one that is like it.
func (r *HealthReport) add(p Problem) {
	alike, last := 0, len(r.Problems)-1
	for i, named := range r.Problems {
		if named.Cause == p.Cause && named.Kind == p.Kind && named.Subject == p.Subject && named.Failed == p.Failed {
			alike, last = alike+1, i
		}
	}
	if alike == alikeMax || len(r.Problems) >= problemsMax && !p.Unready {
		r.Problems[last].More++
		return
	}
	p.Text = topologies.Redact(p.Text) // it may quote a secret that only this node knows
	if len(p.Text) > problemBytesMax {
		p.Text = strings.ToValidUTF8(p.Text[:problemBytesMax], "") + "…"
	}
	r.Problems = append(r.Problems, p)
}
