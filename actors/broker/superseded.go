package broker

import (
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
)

// absence says what ran as this node since its store last did.
type absence int32

const (
	// noOtherRun: the store has every run that the cluster knows of, or does not tell.
	noOtherRun absence = iota
	// laterRun: the store is an old copy, which lacks a run of its original.
	laterRun
	// standIn: an empty directory or an older copy ran in its place, and may have skipped offsets.
	standIn
)

// lastRun is a store as its node has found it.
type lastRun struct {
	store                 string
	incarnation, sequence uint64
}

// absenceSince compares own with the registration that preceded the current one.
func absenceSince(own lastRun, before controller.Broker) absence {
	switch {
	case own.incarnation == 0, before.Incarnation <= own.incarnation, before.State == controller.Gone:
		return noOtherRun
	case before.Store == own.store && before.Sequence >= own.sequence:
		return laterRun
	}
	return standIn
}

// supersession notices that another directory ran as this node. What that one acknowledged is missing
// here, although this store's sequence may be the higher one. Only placement calls notice.
type supersession struct {
	env     *nodeEnv
	noticed atomic.Bool
	absence atomic.Int32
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
	own := lastRun{store: s.env.StoreID, incarnation: s.env.LastIncarnation, sequence: s.env.Store.OpenedAt()}
	found := absenceSince(own, image.Predecessor(s.env.Node()))
	if found == noOtherRun {
		return
	}
	s.absence.Store(int32(found))
	s.env.Log.Warn("the node has run on another data directory since it last used this one; its replicas will not vote until they have caught up")
	s.env.Exchange.Superseded()
}

func (s *supersession) happened() bool   { return absence(s.absence.Load()) != noOtherRun }
func (s *supersession) hadStandIn() bool { return absence(s.absence.Load()) == standIn }
