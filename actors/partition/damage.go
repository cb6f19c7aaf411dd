package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition/internal/recovery"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// misplaced sees to it that the next life begins the log anew if err says that it
// ends elsewhere than the leader's: what lies in one of the two at some offset is
// not what lies there in the other.
func (a *Actor) misplaced(err error) {
	a.elsewhere = errors.Is(err, replica.ErrElsewhere)
	if (a.elsewhere || errors.Is(err, raftstate.ErrMisplaced)) && a.Exchange != nil && !a.core.member.Leading() {
		a.Log.Error("partition damaged", "partition", a.ID.String(), "err", err)
		a.serving.Store(false)
		a.repair.Discard(a.log.Load())
	}
}

// refill restarts a replica that has missed deletes with an empty log. That is no failure of the actor.
func (a *Actor) refill() {
	if a.refillReason != "" {
		return
	}
	a.Log.Info("copying the replica again", "partition", a.ID.String(), "why", errMissedDeletes)
	a.restartEmpty(a.core.member.RefillReason())
}

// restartEmpty has the next life begin with an empty log, which is unclean for that reason.
func (a *Actor) restartEmpty(reason string) {
	a.serving.Store(false)
	a.refillReason = reason
	a.restart()
}

// openLog opens the log, or creates it. In place of one that is to be refilled
// comes another, in which term and vote are kept, and the members unless the log was
// elsewhere.
func (a *Actor) openLog() (*persistence.Log, error) {
	name, options := LogName(a.TopicID, a.ID.Index), persistence.LogOptions{Flush: a.config.Load().Flush, Raft: true, Unclean: a.Unclean}
	log, err := a.Store.OpenLog(name, options)
	if err == nil && log.Offline() != nil { // only its outage may replace it
		a.refillReason = ""
		return log, nil
	}
	if err == nil && a.refillReason != "" {
		if log, err = a.Store.RenewLog(name, options, true, a.refillReason); err != nil {
			return nil, fmt.Errorf("discard the outdated replica: %w", err)
		}
		a.refilled = a.refillReason != discarded // that has no other replica to hear from
		a.refillReason = ""
	}
	if err != nil || !a.repair.Discards(log) {
		return log, err
	}
	a.serving.Store(false)
	if log, err = a.Store.RenewLog(name, options, !a.elsewhere, "corrupt replica discarded; it is copied again from the leader"); err != nil {
		return nil, fmt.Errorf("discard the corrupt replica: %w", err)
	}
	a.elsewhere, a.Unclean, a.refilled = false, true, true
	return log, nil
}

// retriable makes damage that other replicas can repair an error that Kafka's clients retry.
func (p *part) retriable(err error) error {
	if errors.Is(err, persistence.ErrOffline) { // the actor has yet to notice
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	if errors.As(err, new(*persistence.ErrDamaged)) && len(p.status.Load().Voters) > 1 {
		return fmt.Errorf("%w: %w", err, kerr.KafkaStorageError)
	}
	return err
}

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

// DiskState says what a replica does about a failed disk.
type DiskState = recovery.DiskState

const (
	// DiskWorks is the state of a replica that has lost no disk, or has been refilled.
	DiskWorks = recovery.DiskWorks
	// AwaitsCopy is offline until another replica is known to have all its records.
	AwaitsCopy = recovery.AwaitsCopy
	// AwaitsRoom is offline, or has paused its refill, because the other disks lack the room.
	AwaitsRoom = recovery.AwaitsRoom
	// OnlyCopy is offline, and the partition has no other replica.
	OnlyCopy = recovery.OnlyCopy
	// Refilling copies the leader's log to the other disks.
	Refilling = recovery.Refilling
)

// DiskState waits for nothing.
func (r Ref) DiskState() DiskState { return r.p.disk.State() }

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
	if o := s.disk.Outage(); o != nil {
		return o.Refusal
	}
	return ErrNotLeader
}

// offline reports whether the log is, and begins the outage if that is news.
func (a *Actor) offline() bool {
	log := a.log.Load()
	if a.disk.Outage() == nil && log != nil && log.Offline() != nil {
		a.beginOutage(log)
	}
	return a.disk.Outage() != nil
}

func (a *Actor) beginOutage(log *persistence.Log) {
	var promised *persistence.EntryID
	if a.core != nil {
		promised = a.core.member.Promised()
	}
	o := a.disk.BeginOutage(log, promised)
	a.repair.Abandon(log)
	a.interruptPass()
	a.abandonPass()
	if a.Exchange != nil {
		a.wakeFollowers() // a quiescent group would not miss its leader
	}
	a.inbox.settle() // the store may still read the batches that are refused next
	a.stopServing(log)
	a.whileAlive(func() { a.disk.EndOutage(o) })
}

// stopServing answers whoever waits, and publishes that the replica knows no leader.
func (a *Actor) stopServing(log *persistence.Log) {
	if a.core != nil {
		a.core.closeAt(a.core.view.HW)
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
	a.publish(&view.View{Start: log.Start(), Stable: log.Next(), HW: log.Next(), End: log.Next(), Epoch: a.epoch.Load()})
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
	a.peers.AnnounceOffline(senders)
	for i, c := range w.calls {
		if c.offline != nil {
			w.calls[i] = call{}
			c.offline(a)
		}
	}
	a.refuseHeld(a.notServing())
	a.abandon(w, a.notServing())
	h := a.health.Load() // health names the disk instead
	h.compaction.Done()
	h.retention.Done()
	h.eviction.Done()
	if a.Exchange != nil && !a.resting {
		a.resting = true
		a.Exchange.Rest(a.group(), true)
	}
}

// peerOffline drops another replica from the ISR, or elects its successor, without a timeout.
func (p *part) peerOffline(node uint64) {
	Ref{p}.call(call{
		do: func(a *Actor) {
			a.core.member.PeerOffline(node)
			a.core.isr.Note()
		},
		fail: func(error) {},
	})
}
