package ownership

import (
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// Disks is what a cluster knows of where its disks come from.
type Disks int

// The first two cannot be a clone.
const (
	// Running disks have been the owner's since their process started.
	Running Disks = iota
	// Restarted ones are mounted where the owner had them, so its process has ended. They may have been rolled back.
	Restarted
	// Remounted ones have been through a reboot, a move to another machine, or a clone of the block device.
	Remounted
	// Copied ones were copied file by file.
	Copied
	// Restored ones come from backup files or a forced recovery: the operator wants them to take over.
	Restored
)

// Self is a cluster that wants to write.
type Self struct {
	Claim
	Disks Disks
	// Sequence is that of its last catalog.
	Sequence int64
}

// Store is what a cluster sees in the store.
type Store struct {
	Claims []Claim
	// Sequence is that of the last catalog in the cluster's directory.
	Sequence int64
	// Writer is whoever wrote the heartbeats there. Only Remounted disks need it.
	Writer Liveness
}

// Action is what a cluster has to do.
type Action int

// The actions.
const (
	// Write as the owner.
	Write Action = iota
	// Wait until Store.Writer is decided.
	Wait
	// CatchUp with the store, in a new directory, if MayDisplace allows it.
	CatchUp
	// StopForWriter stops the cluster for another copy that uses its directory.
	StopForWriter
	// StopForCopy stops it for Verdict.Copy.
	StopForCopy
	// StopForSite stops it with Verdict.Fence.
	StopForSite
)

// Verdict is the result of Decide.
type Verdict struct {
	Action Action
	Copy   Claim
	Fence  lineage.Fence
}

// Decide says whether a cluster may write. self must be newer than store.
func Decide(self Self, store Store) Verdict {
	var successor Claim
	mayHaveMore := false
	for _, other := range store.Claims {
		if !self.SameSite(other) || self.replaces(other) {
			continue
		}
		mayHaveMore = true
		if other.Supersedes(self.Claim) && (successor.Dir == 0 || other.Supersedes(successor)) {
			successor = other
		}
	}
	fence := self.SuccessorFence(store.Claims)
	behind := store.Sequence > self.Sequence
	switch {
	case self.Disks == Restored && mayHaveMore:
		return Verdict{Action: CatchUp}
	case successor.Dir != 0:
		return Verdict{Action: StopForCopy, Copy: successor}
	case self.Disks == Running && behind, self.Disks == Remounted && store.Writer == Alive:
		return Verdict{Action: StopForWriter}
	case behind, mayHaveMore && self.Disks == Copied:
		return Verdict{Action: CatchUp}
	case fence.Set():
		return Verdict{Action: StopForSite, Fence: fence}
	case self.Disks == Remounted && store.Writer == Undecided:
		return Verdict{Action: Wait}
	}
	return Verdict{Action: Write}
}

// Liveness is what one copy of a cluster knows of another.
type Liveness int

// The answers. Gone includes a copy that cannot be reached in any way.
const (
	Undecided Liveness = iota
	Alive
	Gone
)

// MayDisplace reports whether a copy may take the place of the owner. force is the operator's --force.
func MayDisplace(owner Liveness, force bool) bool { return owner == Gone || force }

// electionSlack is how long a cluster may have no controller, which writes the heartbeats.
const electionSlack = 6 * time.Second

// Heartbeat is the last sign of life that a cluster has left in the store. The zero value is none.
type Heartbeat struct {
	At     time.Time // by the writer's clock
	Period time.Duration
	// Stopped says that all its nodes have stopped cleanly since.
	Stopped bool
}

// Timeout is the silence after which the cluster counts as gone: two heartbeats and an election.
func (h Heartbeat) Timeout() time.Duration { return 2*h.Period + electionSlack }

// Watch decides from successive looks at its heartbeat whether a cluster runs. The zero value is
// ready, and must be started over after a look that fails.
//
// A heartbeat's age proves nothing: clocks differ, and the store may have been down until now.
type Watch struct {
	first Heartbeat
	since time.Time
}

// Step takes one look.
func (w *Watch) Step(h Heartbeat, now time.Time) Liveness {
	if w.since.IsZero() {
		w.first, w.since = h, now
	}
	switch {
	case w.first.Stopped && h.Stopped || h.At.IsZero():
		return Gone
	case !h.At.Equal(w.first.At) || h.Stopped: // one that stops only now may be restarting
		return Alive
	case now.Sub(w.since) >= h.Timeout():
		return Gone
	}
	return Undecided
}
