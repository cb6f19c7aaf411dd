// Package health has the Problem that a component, an actor or the broker's watchdog reports, and
// that `sluice health` shows.
package health

import (
	"strings"
	"time"
)

// Problem is one thing that keeps a component, an actor or a node from doing its work. Nobody changes
// one that has been handed out, so other goroutines may read it.
//
// A source, channel or sink sets Reason and Since, and its agent reads no other field. The actor tree
// and the watchdog set Cause, Reason and what applies of the rest.
//
// The tags are those of the admin API. Between nodes it travels in a broker.HealthReport.
type Problem struct {
	// What is wrong.
	Cause  string    `json:"cause"` // one of Causes
	Reason string    `json:"text"`  // for the operator, with the next step if there is one
	Since  time.Time `json:"-"`     // the first failure in a row
	More   int       `json:"-"`     // problems like it, which a report counts and does not name

	// Blocks says that it makes the node unready.
	Blocks bool `json:"blocks"`

	// Which actor has it; all empty for a problem of a disk, a replica or the network.
	Actor   string `json:"actor,omitempty"`   // its path, with which Reason begins
	Kind    string `json:"-"`                 // such as partition or sink
	Subject string `json:"subject,omitempty"` // what its stalled work is for, such as link/east
	Failed  bool   `json:"-"`                 // its supervisor has stopped restarting it

	// Background says that no client or replica waits for it, as for compaction or an offline disk,
	// so that a rolling restart may go on.
	Background bool `json:"background,omitempty"`
	// NeedsRestart says that it will not pass until the node restarts. It fails /livez.
	NeedsRestart bool `json:"needsRestart,omitempty"`
}

// After returns the problem that follows before, which may be nil, after an attempt that ended
// with err: nil for a success, and else one that dates from the first failure in the row.
func After(before *Problem, err error, now time.Time) *Problem {
	switch {
	case err == nil:
		return nil
	case before == nil:
		return &Problem{Reason: err.Error(), Since: now}
	}
	return &Problem{Reason: err.Error(), Since: before.Since}
}

// The causes of a Problem. The admin API and the metrics show them.
const (
	SlowDisk       = "slow_disk"
	SlowDataDisk   = "slow_data_disk"
	OfflineDisk    = "offline_disk"
	ActorDown      = "actor_down"       // it does not run, or does not get to its messages
	ActorCrashLoop = "actor_crash_loop" // it runs, but keeps failing
	Stalled        = "stalled"          // an actor runs, but some of its work does not get done
	DamagedReplica = "damaged_replica"
	DamagedStore   = "damaged_store"
	ClusterFenced  = "cluster_fenced"
	BrokenLink     = "broken_link"
	OtherCluster   = "other_cluster"
)

// Causes lists them all.
var Causes = []string{
	SlowDisk, SlowDataDisk, OfflineDisk, ActorDown, ActorCrashLoop, Stalled, DamagedReplica, DamagedStore, ClusterFenced, BrokenLink, OtherCluster,
}

// Under reports whether the problem is that of an actor at or below path.
func (p Problem) Under(path string) bool {
	return p.Actor == path || strings.HasPrefix(p.Actor, path+"/")
}

// OfStorage reports whether p is a slow disk or a damaged store.
func (p Problem) OfStorage() bool {
	return p.Cause == SlowDisk || p.Cause == SlowDataDisk || p.Cause == DamagedStore
}
