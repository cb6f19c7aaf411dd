package partition

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/persistence"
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
		a.discard.Store(a.log.Load())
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
	_ = a.Tree.Restart(a.pid.Load().Id) // fails only if the partition has stopped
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
		a.refilled = a.refillReason != repaired.Discarded // that has no other replica to hear from
		a.refillReason = ""
	}
	if err != nil || a.discard.Load() != log {
		return log, err
	}
	a.serving.Store(false)
	if log, err = a.Store.RenewLog(name, options, !a.elsewhere, "corrupt replica discarded; it is copied again from the leader"); err != nil {
		return nil, fmt.Errorf("discard the corrupt replica: %w", err)
	}
	a.elsewhere, a.Unclean, a.refilled = false, true, true
	return log, nil
}
