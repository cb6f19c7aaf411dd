package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// An offline log may come back with its disk, so it is discarded only with the consent of a replica
// that has all its committed entries. That need not be a leader: none is elected while half of the
// voters are offline. The request is an askRecopy, with these additions:
//
//	request  Reject: the log is offline. Index and LogTerm: Outage.promised, if known.
//	         Commit: the bytes that it has room for.
//	answer   Commit: the size of the answering replica. Index: 1 if it covers the log, whoever leads.

const (
	// offlineGrace lets other nodes notice the disks that have failed at the same moment.
	offlineGrace = 2 * time.Second
	// reopenEvery is how often an offline replica asks whether its disk is back.
	reopenEvery = 500 * time.Millisecond
	// renewWait is how long a consent may wait for its turn.
	renewWait = 2 * time.Second
)

var (
	refillBackoff = backoff.Policy{Min: 500 * time.Millisecond, Max: 10 * time.Second}
	// renewals keeps thousands of replicas from queueing in the store, ahead of new topics.
	renewals = make(task.Semaphore, 2)

	errNoRoom = errors.New("the other disks have no room for the replica")
)

// Outage is a replica whose log is on a failed or missing disk. While it lasts:
//
//   - The actor runs, but takes no part in Raft. It refuses every request, and tells the other
//     members so.
//   - Nothing is written to the log or its state, so a start with the disk finds it as after a crash.
//
// It ends with a restart of the actor, once the log is back or was replaced by an empty one. One
// goroutine tries both, so a log that is back is never discarded.
type Outage struct {
	log      *persistence.Log
	Refusal  error                // answers requests
	promised *persistence.EntryID // see replica.Member.Promised
	state    atomic.Int32         // a DiskState
	reopened atomic.Bool
}

// DiskState says what a replica does about a failed disk.
type DiskState int32

// The states; package partition describes them.
const (
	DiskWorks DiskState = iota
	AwaitsCopy
	AwaitsRoom
	OnlyCopy
	Refilling
)

// Room is one replica's use of a partition.RefillRoom.
type Room interface {
	Available() int64
	Reserve(bytes int64) bool
	Release()
	Exhausted() bool
}

// Refiller takes a replica through an Outage, and through the refill that may follow it. Room is
// booked from before the log is replaced until the copy has caught up or ended.
type Refiller struct {
	*Env
	Peers *Peers
	Store *persistence.Store
	Room  Room        // nil: the replica stays offline
	Only  func() bool // no other node has a replica; it may be nil
	Flush func() persistence.Policy

	outage     atomic.Pointer[Outage] // nil unless the log is offline
	diskRefill atomic.Bool            // the log replaces an offline one, and has not caught up
}

// Outage is nil unless the log is offline.
func (p *Refiller) Outage() *Outage { return p.outage.Load() }

// Refilling reports that the log replaces an offline one, and has not caught up.
func (p *Refiller) Refilling() bool { return p.diskRefill.Load() }

// State waits for nothing.
func (p *Refiller) State() DiskState {
	switch o := p.outage.Load(); {
	case o != nil:
		return DiskState(o.state.Load())
	case p.Paused():
		return AwaitsRoom
	case p.diskRefill.Load():
		return Refilling
	}
	return DiskWorks
}

// BeginOutage takes note that log is offline. The caller goes on with EndOutage, in a goroutine.
func (p *Refiller) BeginOutage(log *persistence.Log, promised *persistence.EntryID) *Outage {
	o := &Outage{log: log, Refusal: fmt.Errorf("%w: %w", view.ErrNotLeader, log.Offline()), promised: promised}
	o.state.Store(int32(AwaitsCopy))
	if p.Send == nil {
		o.state.Store(int32(OnlyCopy))
	}
	p.outage.Store(o)
	p.EndRefill()
	return o
}

// EndOutage runs until the log is back or replaced by an empty one, or the partition stops.
func (p *Refiller) EndOutage(o *Outage) {
	if p.Send != nil {
		peers, _ := p.Peers.Others(o.log) // renewOffline reports the error
		p.Peers.AnnounceOffline(peers)
	}
	refills, attempt := p.Send != nil && p.Room != nil, 0
	jittered := func(wait time.Duration) time.Time { return time.Now().Add(wait + rand.N(wait/4)) }
	due := jittered(offlineGrace)
	for backoff.Sleep(p.Ctx, reopenEvery) {
		over := p.Store.ReopenLog(o.log) == nil
		o.reopened.Store(over)
		if !over && refills && time.Now().After(due) {
			over = p.replaceOffline(o)
			due = jittered(refillBackoff.Delay(attempt))
			attempt++
		}
		if over {
			p.Restart()
			return
		}
	}
}

// replaceOffline reports whether it has replaced the log.
func (p *Refiller) replaceOffline(o *Outage) bool {
	err := p.renewOffline(o)
	switch {
	case err == nil:
		return true
	case errors.Is(err, errNoPeers):
		o.state.Store(int32(OnlyCopy))
	case errors.Is(err, errNoRoom), errors.Is(err, persistence.ErrNoSpace):
		o.state.Store(int32(AwaitsRoom))
	default:
		o.state.Store(int32(AwaitsCopy))
	}
	p.Logger.Debug("cannot refill the offline replica yet", "partition", p.ID.String(), "why", err)
	return false
}

func (p *Refiller) renewOffline(o *Outage) error {
	bytes, err := p.askToRefill(o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(p.Ctx, renewWait)
	defer cancel()
	if err := renewals.Acquire(ctx); err != nil {
		return err
	}
	defer renewals.Release()
	if !p.Room.Reserve(bytes) {
		return errNoRoom
	}
	options := persistence.LogOptions{Flush: p.Flush(), Raft: true}
	if _, err = p.Store.RenewLog(o.log.Name(), options, true, replica.LostDiskReason(o.promised)); err != nil {
		p.Room.Release()
	}
	return err
}

// askToRefill returns the size of the replica that has consented.
func (p *Refiller) askToRefill(o *Outage) (bytes int64, err error) {
	if p.Only != nil && p.Only() { // former replicas are deleting their logs
		return 0, errNoPeers
	}
	room, tooLarge := uint64(p.Room.Available()), false
	request := &raftpb.Message{Context: []byte{askRecopy}, Reject: new(true), Commit: &room}
	if o.promised != nil {
		request.Index, request.LogTerm = &o.promised.Index, &o.promised.Term
	}
	answer, err := p.Peers.askPeers(o.log, request, func(m *raftpb.Message) bool {
		tooLarge = tooLarge || m.GetCommit() > room
		assigned := p.Assigned == nil || slices.Contains(p.Assigned(), m.GetFrom())
		return assigned && !m.GetReject() && (m.GetIndex() == 1 || int32(m.GetTerm())-1 >= p.Replica.LeaderEpoch())
	})
	switch {
	case err != nil && tooLarge:
		return 0, errNoRoom
	case err != nil:
		return 0, err
	}
	return int64(answer.GetCommit()), nil
}

// Opened ends the outage of a log that is back or was replaced. unclean: it is not known what the
// replaced one had promised.
func (p *Refiller) Opened(log *persistence.Log) (replaced, unclean bool) {
	switch o := p.outage.Load(); {
	case o == nil:
	case o.log != log:
		p.outage.Store(nil)
		return true, o.promised == nil
	case o.reopened.Load():
		p.outage.Store(nil)
	}
	return false, false
}

// LoadRefill finds out whether log is being refilled. That may have begun before the node restarted.
func (p *Refiller) LoadRefill(log *persistence.Log) error {
	if p.Room == nil || log.Offline() != nil {
		return nil
	}
	reason, err := log.Unclean()
	p.diskRefill.Store(replica.IsLostDiskReason(reason))
	return err
}

// EndRefill releases the room.
func (p *Refiller) EndRefill() {
	p.diskRefill.Store(false)
	if p.Room != nil {
		p.Room.Release()
	}
}

// Paused reports that other logs have used up the room since the refill began. The replica
// then ignores the other members, so that the leader stops sending.
func (p *Refiller) Paused() bool { return p.diskRefill.Load() && p.Room.Exhausted() }
