package partition

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// An offline log may come back with its disk, so it is discarded only with the consent of a replica
// that has all its committed entries. That need not be a leader: none is elected while half of the
// voters are offline. The request is an askRecopy, with these additions:
//
//	request  Reject: the log is offline. Index and LogTerm: outage.promised, if known.
//	         Commit: the bytes that it has room for.
//	answer   Commit: the size of the answering replica. Index: 1 if it covers the log, whoever leads.
//
// A leader of an earlier release answers as it does for damage.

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

// RefillRoom is a node's budget for the replicas of a failed disk. Its methods must not block.
type RefillRoom interface {
	// Available is the size of the largest replica that fits.
	Available() int64
	// Reserve books the room for r to grow to this size, until Release.
	Reserve(r Ref, bytes int64) bool
	Release(r Ref)
	// Exhausted reports that more bytes would go to the last of the main disk.
	Exhausted() bool
}

// endOutage runs until the log is back or replaced by an empty one, or the partition stops.
func (p *part) endOutage(o *outage) {
	if p.Exchange != nil {
		peers, _ := p.otherMembers(o.log) // renewOffline reports the error
		p.announceOffline(peers)
	}
	refills, attempt := p.Exchange != nil && p.RefillRoom != nil, 0
	jittered := func(wait time.Duration) time.Time { return time.Now().Add(wait + rand.N(wait/4)) }
	due := jittered(offlineGrace)
	for backoff.Sleep(p.life, reopenEvery) {
		over := p.Store.ReopenLog(o.log) == nil
		o.reopened.Store(over)
		if !over && refills && time.Now().After(due) {
			over = p.replaceOffline(o)
			due = jittered(refillBackoff.Delay(attempt))
			attempt++
		}
		if over {
			_ = p.Tree.Restart(p.pid.Load().Id) // fails only if the partition has stopped
			return
		}
	}
}

// replaceOffline reports whether it has replaced the log.
func (p *part) replaceOffline(o *outage) bool {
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
	p.Log.Debug("cannot refill the offline replica yet", "partition", p.ID.String(), "why", err)
	return false
}

func (p *part) renewOffline(o *outage) error {
	bytes, err := p.askToRefill(o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(p.life, renewWait)
	defer cancel()
	if err := renewals.Acquire(ctx); err != nil {
		return err
	}
	defer renewals.Release()
	if !p.RefillRoom.Reserve(Ref{p}, bytes) {
		return errNoRoom
	}
	options := persistence.LogOptions{Flush: p.config.Load().Flush, Raft: true}
	if _, err = p.Store.RenewLog(o.log.Name(), options, true, replica.LostDiskReason(o.promised)); err != nil {
		p.RefillRoom.Release(Ref{p})
	}
	return err
}

// askToRefill returns the size of the replica that has consented.
func (p *part) askToRefill(o *outage) (bytes int64, err error) {
	if p.Only != nil && p.Only() { // former replicas are deleting their logs
		return 0, errNoPeers
	}
	room, tooLarge := uint64(p.RefillRoom.Available()), false
	request := &raftpb.Message{Context: []byte{askRecopy}, Reject: new(true), Commit: &room}
	if o.promised != nil {
		request.Index, request.LogTerm = &o.promised.Index, &o.promised.Term
	}
	answer, err := p.askPeers(o.log, request, func(m *raftpb.Message) bool {
		tooLarge = tooLarge || m.GetCommit() > room
		assigned := p.Assigned == nil || slices.Contains(p.Assigned(), m.GetFrom())
		return assigned && !m.GetReject() && (m.GetIndex() == 1 || int32(m.GetTerm())-1 >= p.epoch.Load())
	})
	switch {
	case err != nil && tooLarge:
		return 0, errNoRoom
	case err != nil:
		return 0, err
	case answer.GetCommit() == 0: // an earlier release does not say
		return Ref{p}.Size(), nil
	}
	return int64(answer.GetCommit()), nil
}

// answerOffline answers the askRecopy of an offline replica.
func (p *part) answerOffline(log *persistence.Log, request, answer *raftpb.Message) {
	from, ref := request.GetFrom(), Ref{p}
	reply := func(consents bool) {
		answer.Reject = new(!consents)
		p.sendRepair(from, answer)
	}
	var promised *persistence.EntryID
	if request.GetIndex() > 0 {
		promised = &persistence.EntryID{Index: request.GetIndex(), Term: request.GetLogTerm()}
	}
	p.peerOffline(from)
	ref.call(call{fail: func(error) { reply(false) }, do: func(a *Actor) {
		answer.Commit = new(uint64(max(ref.Size(), 1)))
		follows := a.core.lead != 0 && !a.core.leads // the leader decides
		// A slow disk may be a hung one, which is about to fail.
		if follows || answer.GetCommit() > request.GetCommit() || log.OnSlowDisk() || !p.damage.Load().readable() {
			reply(false)
			return
		}
		covers := a.core.member.Covers(promised)
		if covers {
			answer.Index = new(uint64(1))
		}
		if !a.core.view.leading || !p.hasSpareCopy(p.status.Load(), from) {
			reply(covers && p.verified(log))
			return
		}
		// A batch that is damaged here can be repaired from the spare copy, so nothing is verified.
		ref.Survey(func(s Status, err error) {
			answer.Term = new(uint64(s.Epoch + 1))
			reply(err == nil && p.hasSpareCopy(&s, from))
		})
	}})
}

// hasSpareCopy reports whether a leader and at least one follower work, are in sync, and form a
// quorum without node.
func (p *part) hasSpareCopy(s *Status, node uint64) bool {
	working := len(p.workingISR(s, node))
	return !s.Joint() && working >= 2 && working > len(s.Voters)/2
}

// noteDiskRefill ends the outage of a log that is back or was replaced, and finds out whether log is being
// refilled. That may have begun before the node restarted.
func (a *Actor) noteDiskRefill(log *persistence.Log) error {
	switch o := a.outage.Load(); {
	case o == nil:
	case o.log != log:
		a.outage.Store(nil)
		a.Unclean, a.refilled = o.promised == nil, true
	case o.reopened.Load():
		a.outage.Store(nil)
	}
	if a.RefillRoom == nil || log.Offline() != nil {
		return nil
	}
	reason, err := log.Unclean()
	a.diskRefill.Store(replica.IsLostDiskReason(reason))
	return err
}

func (p *part) endDiskRefill() {
	if p.diskRefill.Store(false); p.RefillRoom != nil {
		p.RefillRoom.Release(Ref{p})
	}
}

// refillPaused reports that other logs have used up the room since the refill began. The replica
// then ignores the other members, so that the leader stops sending.
func (p *part) refillPaused() bool { return p.diskRefill.Load() && p.RefillRoom.Exhausted() }
