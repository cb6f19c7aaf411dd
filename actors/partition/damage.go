package partition

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// A replica that finds its log damaged while it runs gives it up, if there are
// others that have what was in it: it hands leadership over, begins a new log
// that keeps what it has promised to the group, and comes back as one that
// neither votes nor serves until a leader has brought it up to date.

// report tells the actor of damage that a reader has found.
func (r Ref) report(err error) {
	var d *persistence.ErrDamaged
	if !errors.As(err, &d) || !r.p.damaged.CompareAndSwap(false, true) {
		return
	}
	r.p.Log.Error("partition damaged", "partition", r.p.ID.String(), "err", err)
	r.call(call{do: (*Actor).giveUp, fail: func(error) {}})
}

// giveUp begins the log anew when others have it.
func (a *Actor) giveUp() {
	if a.core.member.Alone() || a.Exchange == nil {
		return // it is all there is
	}
	a.serving.Store(false)
	a.core.yield()
	a.drive()
	a.refill = true
	a.system.Root.Send(a.pid.Load(), supervise.Restart{})
}

// misplaced sees to it that the next life begins the log anew if err says that it
// ends elsewhere than the leader's: what lies in one of the two at some offset is
// not what lies there in the other.
func (a *Actor) misplaced(err error) {
	a.elsewhere = errors.Is(err, replica.ErrElsewhere)
	if (a.elsewhere || errors.Is(err, raftstate.ErrMisplaced)) && a.Exchange != nil && !a.core.member.Leading() {
		a.Log.Error("partition damaged", "partition", a.ID.String(), "err", err)
		a.serving.Store(false)
		a.refill = true
	}
}

// openLog opens the log, or creates it. In place of one that is to be refilled
// comes another, in which term and vote are kept, and the members unless the log was
// elsewhere.
func (a *Actor) openLog() (*persistence.Log, error) {
	name, options := LogName(a.TopicID, a.ID.Index), persistence.LogOptions{Flush: a.config.Load().Flush, Raft: true, Unclean: a.Unclean}
	log, err := a.Store.OpenLog(name, options)
	if err != nil || !a.refill {
		return log, err
	}
	if log, err = a.Store.RenewLog(name, options, !a.elsewhere, "corrupt replica discarded; it is copied again from the leader"); err != nil {
		return nil, fmt.Errorf("discard the corrupt replica: %w", err)
	}
	a.refill, a.elsewhere, a.Unclean, a.refilled = false, false, true, true
	a.damaged.Store(false)
	return log, nil
}
