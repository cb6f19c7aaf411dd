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
	causeDisk     = "slow_disk"
	causeDataDisk = "slow_data_disk"
	causeOffline  = "offline_disk"
	causeDamage   = "damaged_replica"
	causeStore    = "damaged_store"
	causeLink     = "broken_link"
	causePeer     = "other_cluster"
)

const (
	// A report names alikeMax problems that are alike. Beyond problemsMax it names only those that
	// make the node unready or need a restart. It counts the others.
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
			Actor: p.Path, Kind: p.Kind, Subject: p.Subject, Failed: p.Failed, Background: p.Background,
			NeedsRestart: p.Failed || p.Hung && !p.Under("agent"), // a component may hang on its server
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

// OfStorage says that p is a slow disk or a damaged store.
func (p Problem) OfStorage() bool {
	return p.Cause == causeDisk || p.Cause == causeDataDisk || p.Cause == causeStore
}

// costsLeadership says whether p is about an actor that a partition's leader needs. Stalled work
// costs none: its cause is mostly in the data or outside, and would meet the next leader too.
func costsLeadership(p supervise.Problem) bool {
	return p.Cause != supervise.Stalled && slices.Contains([]string{"broker", "partition", "controller", "group", "share", "txn"}, p.Kind)
}

// isLike says that q may be counted with p: health judges them the same.
func (p Problem) isLike(q Problem) bool {
	return p.Cause == q.Cause && p.Kind == q.Kind && p.Subject == q.Subject &&
		p.Failed == q.Failed && p.Background == q.Background && p.NeedsRestart == q.NeedsRestart
}

// add names a problem, or counts it with the last one that is like it.
func (r *HealthReport) add(p Problem) {
	alike, last := 0, len(r.Problems)-1
	for i, named := range r.Problems {
		if named.isLike(p) {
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
