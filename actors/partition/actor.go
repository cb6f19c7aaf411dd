package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Actor is one replica of a partition: its core, driven by what comes into the
// inbox. What must survive a restart is in its log or in part.
type Actor struct {
	*part
	core  *core
	timer *supervise.Timer // of tend

	// full is why the volume did not take a write of raft's own: nothing goes on
	// until it does.
	full    error
	tending bool // a goroutine looks what is to be given back
	// compacting: a pass is under way.
	compacting bool
	evicting   bool
	lastAck    lastAck
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	a.receiving.Lock()
	defer a.receiving.Unlock()
	switch ctx.Message().(type) {
	case *actor.Started:
		a.pid.Store(ctx.Self())
		a.start(supervise.IncarnationOf(ctx))
		a.turn()
	case Arrived:
		a.turn()
	case tend:
		a.tend()
	case *actor.Restarting:
		a.interrupt()
	case *actor.Stopping:
		a.stop()
	}
}

// start takes the partition up from its log. What an earlier life has handed to
// the store is waited for, and answered by what the log says.
func (a *Actor) start(in *supervise.Incarnation) {
	a.health.Store(newHealth(in))
	a.timer = in.After(a.tendEvery(), tend{})
	a.inbox.settle()
	a.abandonPass()
	log, err := a.openLog()
	if err == nil {
		if replaced, unclean := a.disk.Opened(log); replaced {
			a.Unclean, a.refilled = unclean, true
		}
		err = a.disk.LoadRefill(log)
	}
	if err == nil && log.Offline() == nil {
		err = a.loadRepairMark(log)
	}
	if err == nil && log.Offline() == nil && !a.tier.RepairHeld.Load() {
		err = a.seed(log)
	}
	if err != nil {
		panic(fmt.Errorf("open %s: %w", a.ID, err))
	}
	a.repair.WatchLog(log)
	if a.Priority == persistence.PriorityRecords { // not metadata, offsets or transactions
		log.PaceAs(a.ID.Topic)
	}
	a.log.Store(log)
	a.backlog.Store(nil)
	a.limitSegments()
	if !a.offline() {
		a.startCore(log)
	}
	a.watch.wake()
	a.refuseHeld(ErrInterrupted)
	a.abandon(&a.taken, ErrInterrupted)
}

func (a *Actor) startCore(log *persistence.Log) {
	var err error
	a.core, err = openCore(&a.shared, begin{
		host: a, log: log, several: a.Exchange != nil, now: a.clock.Wall().UnixMilli(), founders: a.Founders, unclean: a.Unclean, member: a.openMember,
		producerExpiry: a.producerExpiry,
		needsSpace:     a.moveNeedsSpace, throttle: a.Throttle,
	})
	if a.offline() {
		return
	}
	if errors.Is(err, errCorruptState) {
		a.repair.Unreadable(err)
	}
	if err != nil {
		panic(fmt.Errorf("open %s: %w", a.ID, err))
	}
	if a.Exchange != nil {
		a.Exchange.Remind(a.group())
	}
}

// interrupt answers those who wait for something that the next life knows nothing of.
func (a *Actor) interrupt() {
	if a.core != nil && !a.offline() {
		a.core.dropAsked()
		a.core.reassign.EndTransfer(ErrInterrupted)
	}
}

func (a *Actor) openMember(c *core, applied uint64) (*replica.Member, error) {
	log := a.log.Load()
	accepted, err := log.Accepted()
	if err != nil {
		return nil, err
	}
	return replica.Open(replica.Config{
		ID: a.Node, Group: a.group(), Founders: a.Founders, Log: log, Applied: applied, Records: records,
		Snapshot: c.snapshot, Unclean: a.Unclean, AcceptLoss: accepted || log.Lazy() && !a.Unclean, Only: a.only, Unused: a.unused, First: a.Founders[0] == a.Node, Logger: a.Log,
		Paused: func(id uint64) bool { return a.paused(id) || c.throttle.HoldsBack(id) }, Unfit: a.unfit.Load, Unreadable: a.repair.Unreadable,
		Assigned: a.Assigned, Crowded: a.Exchange.Crowded, Stalled: func() { a.stalled.Store(true) }, Lost: a.ElectedUnclean,
		Refill: func(term uint64) []byte { return c.heads.BeginRefill(term, a.InStore) },
	})
}

// restoreGapKey has the offset gap that a restore has chosen, until the log has skipped it.
var restoreGapKey = stateKey{persistence.KeyConfState, 'o'}

// unused is an offset from which on this node has given out none.
func (a *Actor) unused() record.Offset {
	log := a.log.Load()
	if a.Offsets == nil {
		return log.Unused()
	}
	_, restored, _ := log.Get(restoreGapKey.in(log)) // after an error, the wider gap is safe
	return a.Offsets.Unused(log.Unused(), restored)
}

// only says whether no other node has a replica. One whose log was begun anew has heard
// from the others.
func (a *Actor) only() bool { return a.Only != nil && !a.refilled && a.Only() }

// submit implements host.
func (a *Actor) submit(list []*replica.Write) {
	for _, w := range list {
		w.Strict = w.Strict || tierstate.HasHead(w) // files in the tier are deleted on the strength of it
		a.overrideFlush(w)
	}
	a.inbox.handed(len(list))
	for _, w := range list {
		if w.Done == nil {
			w.Done = a.done(w)
		}
		w.Admitted = true
		a.Store.Submit(&w.Write)
	}
}

// write implements host.
func (a *Actor) write(w *persistence.Write, then func(*core, error)) {
	a.inbox.handed(1)
	p := a.part
	w.Done = func(err error) {
		step := func(a *Actor) {
			if a.core != nil {
				then(a.core, err)
			}
		}
		p.wake(p.inbox.returned(call{do: step, offline: step, fail: func(error) {}}))
	}
	if err := a.log.Load().Offline(); err != nil {
		w.Done(err)
		return
	}
	a.Store.Submit(w)
}

// send implements host.
func (a *Actor) send(list []*raftpb.Message) {
	if len(list) > 0 {
		a.addHints(list)
		a.Exchange.SendNoCopy(a.group(), list)
	}
}

// abandon ends what was not done.
func (a *Actor) abandon(w *work, why error) {
	for i, p := range w.appends {
		if w.appends[i] = nil; p != nil {
			a.refuse(p, why)
		}
	}
	for i, c := range w.calls {
		if w.calls[i] = (call{}); c.fail != nil {
			c.fail(why)
		}
	}
	*w = work{}
}

// turn does all that waits in the inbox.
func (a *Actor) turn() {
	if a.down.Load() && a.down.Swap(false) {
		a.downChanged()
	}
	a.taken = a.inbox.take(a.taken)
	if !a.offline() {
		a.turnOnline()
	}
	if a.offline() {
		a.turnOffline()
	}
}

// turnOnline returns early if the log goes offline.
func (a *Actor) turnOnline() {
	w := &a.taken
	now := a.clock.Wall().UnixMilli()
	a.core.view.Now = now
	for i, x := range w.stored {
		w.stored[i] = nil
		switch {
		case a.full != nil:
		case errors.Is(x.Err, persistence.ErrNoSpace):
			a.full = x.Err
			a.scheduleTend()
			a.core.reassign.Resign()
		case x.Err != nil:
			panic(fmt.Errorf("write to %s: %w", a.ID, x.Err))
		default:
			a.core.stored(x)
		}
	}
	for i, m := range w.messages {
		w.messages[i] = received{}
		if a.takes(m.Message) {
			a.core.receive(m)
		}
	}
	for range w.ticks {
		a.core.tick(now)
	}
	w.ticks = 0
	if !a.awaitsOffsets(w.appends) {
		a.accept(w.appends)
	}
	a.drive()
	for i, c := range w.calls {
		if a.offline() {
			return
		}
		c.do(a)
		w.calls[i] = call{}
	}
	if len(w.calls) > 0 && (a.core.several || a.core.heads.Waiting() > 0) {
		a.drive()
	}
	a.Unclean = a.Unclean && a.core.view.Unclean // else the next life would be, too
	a.refilled = a.refilled && a.core.view.Unclean
	if a.disk.Refilling() && !a.core.view.Unclean {
		a.disk.EndRefill()
	}
	a.rest()
}

func (a *Actor) drive() {
	if a.offline() {
		return
	}
	if err := a.core.drive(); errors.Is(err, errMissedDeletes) {
		a.refill()
	} else if err != nil && !a.offline() {
		a.misplaced(err)
		panic(err)
	}
}

// rest has the exchange send no ticks while there is nobody to wait for.
func (a *Actor) rest() {
	if a.Exchange == nil {
		return
	}
	if following := a.core.view.Lead != 0 && !a.core.view.Leads; following != a.following {
		a.following = following
		a.Exchange.Follows(a.group(), following)
		if !following {
			a.scheduleTend()
		}
	}
	if a.resting == !a.core.wantsTime() {
		return
	}
	a.resting = !a.resting
	a.Exchange.Rest(a.group(), a.resting)
}

// stop ends the partition: whoever waits is answered, and what is known beside
// the log is stored, so that the next start reads little.
func (a *Actor) stop() {
	defer a.producers.Release()
	a.ending.Lock()
	a.endLife()
	a.ending.Unlock()
	a.wakeFollowers()
	left := a.inbox.close(fmt.Errorf("%w: the partition has stopped", ErrNotLeader))
	a.leave()
	a.abandonPass()
	a.background.Wait() // what works on the log ends before the store may
	a.inbox.settle()
	a.disk.EndRefill()
	online := a.core != nil && !a.offline()
	if online {
		a.core.close()
	}
	a.refuseHeld(ErrNotLeader)
	a.abandon(&left, ErrNotLeader)
	if online && a.core.keepLast() {
		a.inbox.settle()
	}
	for _, c := range a.inbox.close(ErrNotLeader).calls { // writes that came back meanwhile
		c.do(a)
	}
}

// overrideFlush has w wait for one fsync where the flush policy is too lazy for it. Each replica fsyncs a
// marker: a coordinator never repeats one that was acknowledged, so after a power cut nothing would end its transaction.
func (a *Actor) overrideFlush(w *replica.Write) {
	lazy := a.log.Load().Lazy()
	w.Strict = w.Strict || lazy && a.Strict // the policy always has a faster way than a strict write
	w.Fsync = hasMarker(w)                  // the records before it need their segment's fsync anyway
}

func hasMarker(w *replica.Write) bool {
	return slices.ContainsFunc(w.Appends, func(a persistence.Append) bool {
		return a.Count > 0 && len(a.Payload) >= record.HeaderSize && record.Batch(a.Payload).Control()
	})
}
