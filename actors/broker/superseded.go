package broker

import (
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// absence says what ran as this node since its store last did.
type absence int32

const (
	// noOtherRun: the store has every run that the cluster knows of, or does not tell.
	noOtherRun absence = iota
	// laterRun: the store is an old copy, which lacks a run of its original.
	laterRun
	// substitute: an empty directory or an older copy ran in its place, and may have skipped offsets.
	substitute
	// substituteBeforeRestore: another directory ran, and the store was restored since. Its replicas are unclean already.
	substituteBeforeRestore
)

// unused raises own, which a log has found by itself, above the offsets that the node's other directories
// have given out. reached is what an offsetRecorder has recorded of those, or 0.
func (a absence) unused(own, reached record.Offset, restored bool) record.Offset {
	if a == substitute { // its skip may not be recorded
		own += lineage.WideGapMin
	}
	if reached == 0 || restored && a != substitute && a != substituteBeforeRestore { // a restore sizes its own gap
		return own
	}
	return max(own, reached+lineage.WideGapMin)
}

// lastRun is a store as its node has found it.
type lastRun struct {
	store    string
	runs     []uint64 // see Env.EarlierRuns
	sequence uint64
}

// absenceSince compares own with the registration that preceded the current one.
func absenceSince(own lastRun, before controller.Broker) absence {
	if len(own.runs) == 0 || before.State == controller.Gone {
		return noOtherRun
	}
	// The store's last run does not do: it may have ended before it reached a controller.
	covered := before.Incarnation <= own.runs[0] || slices.Contains(own.runs, before.Incarnation)
	switch {
	case covered && before.Store != "" && before.Store != own.store:
		return substituteBeforeRestore
	case covered:
		return noOtherRun
	case before.Store == own.store && before.Sequence >= own.sequence:
		return laterRun
	}
	return substitute
}

// supersession notices that another directory ran as this node. What that one acknowledged is missing
// here, although this store's sequence may be the higher one. Only placement calls notice.
type supersession struct {
	env     *nodeEnv
	noticed atomic.Bool
	found   atomic.Int32 // an absence
}

// notice takes an image that has this run of the node. It comes before the partitions that have other replicas start.
func (s *supersession) notice(image *controller.Image) {
	if s.noticed.Load() {
		return
	}
	defer s.noticed.Store(true)
	if me, _ := image.Broker(s.env.Node()); s.env.Exchange == nil || me.Incarnation != s.env.Incarnation {
		return // the predecessor is another run's
	}
	own := lastRun{store: s.env.StoreID, runs: s.env.EarlierRuns, sequence: s.env.Store.OpenedAt()}
	s.found.Store(int32(absenceSince(own, image.Predecessor(s.env.Node()))))
	if !s.happened() {
		return
	}
	s.env.Log.Warn("the node has run on another data directory since it last used this one; its replicas will not vote until they have caught up")
	s.env.Exchange.Superseded()
}

func (s *supersession) absence() absence { return absence(s.found.Load()) }
func (s *supersession) happened() bool   { return s.absence() == laterRun || s.absence() == substitute }
