package partition

import (
	"fmt"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// outage is a replica whose log is on a failed or missing disk. While it lasts:
//
//   - The actor runs, but takes no part in Raft. It refuses every request, and tells the other
//     members so.
//   - Nothing is written to the log or its state, so a start with the disk finds it as after a crash.
//
// It ends with a restart of the actor, once the log is back or was replaced by an empty one. One
// goroutine tries both, so a log that is back is never discarded: see offline_refill.go.
type outage struct {
	log      *persistence.Log
	refusal  error                // answers requests
	promised *persistence.EntryID // see replica.Member.Promised
	state    atomic.Int32         // a DiskState
	reopened atomic.Bool
}

// DiskState says what a replica does about a failed disk.
type DiskState int32

const (
	// DiskWorks is the state of a replica that has lost no disk, or has been refilled.
	DiskWorks DiskState = iota
	// AwaitsCopy is offline until another replica is known to have all its records.
	AwaitsCopy
	// AwaitsRoom is offline, or has paused its refill, because the other disks lack the room.
	AwaitsRoom
	// OnlyCopy is offline, and the partition has no other replica.
	OnlyCopy
	// Refilling copies the leader's log to the other disks.
	Refilling
)

// DiskState waits for nothing.
func (r Ref) DiskState() DiskState {
	switch o := r.p.outage.Load(); {
	case o != nil:
		return DiskState(o.state.Load())
	case r.p.refillPaused():
		return AwaitsRoom
	case r.p.diskRefill.Load():
		return Refilling
	}
	return DiskWorks
}

// Offline returns a persistence.ErrOffline while the replica's log is on a failed or missing disk.
func (r Ref) Offline() error {
	if log := r.p.log.Load(); log != nil {
		return log.Offline()
	}
	return nil
}

// OnSlowDisk reports whether a part of the replica's log is on a slow data disk.
func (r Ref) OnSlowDisk() bool {
	log := r.p.log.Load()
	return log != nil && log.OnSlowDisk()
}

// notServing is why the replica cannot be read.
func (s *shared) notServing() error {
	if o := s.outage.Load(); o != nil {
		return o.refusal
	}
	return ErrNotLeader
}

// offline reports whether the log is, and begins the outage if that is news.
func (a *Actor) offline() bool {
	log := a.log.Load()
	if a.outage.Load() == nil && log != nil && log.Offline() != nil {
		a.beginOutage(log)
	}
	return a.outage.Load() != nil
}

func (a *Actor) beginOutage(log *persistence.Log) {
	o := &outage{log: log, refusal: fmt.Errorf("%w: %w", ErrNotLeader, log.Offline())}
	if a.core != nil {
		o.promised = a.core.member.Promised()
	}
	o.state.Store(int32(AwaitsCopy))
	if a.Exchange == nil {
		o.state.Store(int32(OnlyCopy))
	}
	a.outage.Store(o)
	a.endDiskRefill()
	a.damage.Store(&damage{log: log}) // ends a repair
	a.interruptPass()
	a.abandonPass()
	if a.Exchange != nil {
		a.wakeFollowers() // for earlier releases
	}
	a.inbox.settle() // the store may still read the batches that are refused next
	a.stopServing(log)
	a.whileAlive(func() { a.endOutage(o) })
}

// stopServing answers whoever waits, and publishes that the replica knows no leader.
func (a *Actor) stopServing(log *persistence.Log) {
	if a.core != nil {
		a.core.closeAt(a.core.view.hw)
	} else {
		a.publishStored(log)
	}
	status := *a.status.Load()
	status.Leader, status.Peers, status.Unclean = 0, nil, true
	a.status.Store(&status)
	a.watch.wake()
	if a.tell != nil { // also without a change: the node's start waits for a leader
		a.tell(*a.leader.Load())
	}
}

// publishStored shows what Badger knows of a log that could not be opened, so that nobody takes it
// for empty. It answers the appends that an earlier incarnation has left.
func (a *Actor) publishStored(log *persistence.Log) {
	a.serving.Store(false)
	if index, err := loadStopped(log, persistence.KeyTimes, partitionlog.DecodeIndex, partitionlog.NewIndex); err == nil {
		a.index.Store(index)
	}
	a.publish(view{start: log.Start(), stable: log.Next(), hw: log.Next(), end: log.Next(), epoch: a.epoch.Load()})
	left := work{appends: slices.Concat(a.pending, a.repeats, a.doubted, a.open)}
	a.pending, a.repeats, a.doubted, a.open = nil, nil, nil, nil
	a.abandon(&left, ErrInterrupted)
}

// turnOffline is the turn of an offline replica, or the rest of the one in which it went offline.
func (a *Actor) turnOffline() {
	w := &a.taken
	var senders []uint64
	for _, m := range w.messages {
		if replica.FromMember(m.Message) && !slices.Contains(senders, m.GetFrom()) {
			senders = append(senders, m.GetFrom())
		}
	}
	a.announceOffline(senders)
	for i, c := range w.calls {
		if c.offline != nil {
			w.calls[i] = call{}
			c.offline(a)
		}
	}
	a.abandon(w, a.notServing())
	h := a.health.Load() // health names the disk instead
	h.compaction.Done()
	h.retention.Done()
	h.eviction.Done()
	h.replication.Done()
	a.oversizedIndex = 0
	if a.Exchange != nil && !a.resting {
		a.resting = true
		a.Exchange.Rest(a.group(), true)
	}
}

func (p *part) announceOffline(peers []uint64) {
	for _, to := range peers {
		p.sendRepair(to, &raftpb.Message{Context: []byte{isOffline}})
	}
}

// peerOffline drops another replica from the ISR, or elects its successor, without a timeout.
func (p *part) peerOffline(node uint64) {
	Ref{p}.call(call{
		do: func(a *Actor) {
			a.core.member.PeerOffline(node)
			a.core.note()
		},
		fail: func(error) {},
	})
}
