// Package health has the two forms in which a problem travels to `sluice health`: a Problem from a
// source, channel or sink to its agent, and a NodeProblem from the actor tree or the broker's
// watchdog to the node and its peers.
package health

import (
	"strings"
	"time"
)

// Problem is why a component cannot do its work, and since when. Nobody changes one that has been
// handed out, so other goroutines may read it.
type Problem struct {
	Reason string
	// Since is the time of the first failure in a row.
	Since time.Time
}

// After returns the problem that follows before, which may be nil, after an attempt that ended
// with err: nil for a success, and else one that dates from the first failure in the row.
func After(before *Problem, err error, now time.Time) *Problem {
	switch {
	case err == nil:
		return nil
	case before == nil:
		return &Problem{err.Error(), now}
	}
	return &Problem{err.Error(), before.Since}
}

// The causes of a NodeProblem. The admin API and the metrics show them.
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

// NodeProblem is one thing that keeps a node from doing its work. Nodes send it to each other as
// JSON, so the names of its fields are part of their protocol.
type NodeProblem struct {
	Cause, Text string
	More        int  // others like it, which are not named
	Unready     bool // it fails the node's readiness probe

	// The rest is set for the problem of an actor, whose path is Actor and begins Text.
	Actor, Kind  string
	Subject      string // what its stalled work is for, such as link/east
	Failed       bool   // it is down until somebody restarts it
	Background   bool   // no client or replica waits for its stalled work
	NeedsRestart bool   // it will not recover by itself
}

// Under reports whether the problem is that of an actor at or below path.
func (p NodeProblem) Under(path string) bool {
	return p.Actor == path || strings.HasPrefix(p.Actor, path+"/")
}

// OfStorage reports whether p is a slow disk or a damaged store.
func (p NodeProblem) OfStorage() bool {
	return p.Cause == SlowDisk || p.Cause == SlowDataDisk || p.Cause == DamagedStore
}
