package replica_test

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
)

// sickness is what is wrong with a host that runs. The member's reaction is the real one. The
// node's watchdog and the partition's repair are modelled here, with their delays.
type sickness struct {
	slow    int64 // added to each write
	slowFor int   // watchdog checks

	stuck    bool // its owner takes no message and no tick
	stuckFor int
	waiting  []func()

	dropsEntries bool // its heartbeats arrive, its entries do not
	stalls       int  // how often it has transferred leadership for that

	corrupt map[persistence.EntryID]bool // reads of these fail
	repairs int
}

const watchdogChecks = 5 // after which a sickness is known

func (s *sickness) unfit() bool { return s.slowFor >= watchdogChecks || s.stuckFor >= watchdogChecks }

// watchdog checks a host once a second, as a node's does.
func (h *host) watchdog() {
	if h.slowFor++; h.slow == 0 || !slices.ContainsFunc(h.w.ids, func(id uint64) bool { return h.w.hosts[id].slow == 0 }) {
		h.slowFor = 0
	}
	if h.stuckFor++; !h.stuck {
		h.stuckFor = 0
	}
	switch {
	case h.member == nil || !h.unfit():
	case h.stuck && h.member.Leading():
		for _, id := range h.w.ids {
			if id != h.id {
				h.w.send(h.id, []*raftpb.Message{replica.WakeUp(id)})
			}
		}
	case !h.stuck:
		h.do(func() { h.member.TransferToFit(func(id uint64) bool { return !h.w.hosts[id].unfit() }) })
	}
	h.w.at(h.w.now+second, h.watchdog)
}

// unstick lets the owner work off what has come meanwhile.
func (h *host) unstick() {
	waiting := h.waiting
	h.stuck, h.waiting = false, nil
	for _, what := range waiting {
		h.do(what)
	}
}

// checksum is the error of a read of e.
func (h *host) checksum(e persistence.Entry) error {
	id := persistence.EntryID{Index: e.Index, Term: e.Term}
	if !h.corrupt[id] {
		return nil
	}
	h.w.at(h.w.now+10*ms+h.w.pick(second), func() { h.repair(id) })
	return &persistence.ErrDamaged{Doubts: []persistence.Doubt{{First: e.Base, Next: e.Last + 1, What: "checksum mismatch"}}}
}

// repair takes an entry from any host that has it intact, or waits for one.
func (h *host) repair(id persistence.EntryID) {
	for _, other := range h.w.ids {
		o := h.w.hosts[other]
		if _, err := o.disk.find(id); h.corrupt[id] && err == nil && !o.corrupt[id] && !h.w.cut[[2]uint64{other, h.id}] {
			h.w.trace("%d repairs entry %d from %d", h.id, id.Index, other)
			delete(h.corrupt, id)
			h.repairs++
		}
	}
}

// failsOn restarts a host whose member cannot go on for damage, as a supervisor does.
func (h *host) failsOn(err error) bool {
	if !errors.As(err, new(*persistence.ErrDamaged)) {
		return false
	}
	h.stop("kill")
	h.w.at(h.w.now+200*ms, func() {
		if h.member == nil {
			h.start()
		}
	})
	return true
}
