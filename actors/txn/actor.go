package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Actor is the coordinator of one partition of __transaction_state: the shell
// around a Coordinator. What must survive is in its log.
type Actor struct {
	*coordinator
	logic *Coordinator
	meter *membudget.Meter // of logic
	timer *supervise.Timer
	at    int64 // when the timer goes off, ms since the epoch; 0: it does not

	wanted bool // the log is to be read as soon as nothing is in flight

	incarnation *supervise.Incarnation
	loading     *supervise.Work
	marking     *pendingMarkers // a pointer keeps Actor comparable, as released
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		a.pid.Store(ctx.Self())
		a.incarnation = supervise.IncarnationOf(ctx)
		a.start()
		a.turn()
	case Arrived:
		a.turn()
	case tick:
		a.at = 0
		a.logic.Tick(a.now())
		a.act()
	case *actor.Restarting:
		a.interrupted()
	case *actor.Stopping:
		a.stop()
	}
}

// now is the time of the logic, which is told how far the wall time is ahead.
func (a *Actor) now() (now int64) {
	now, a.logic.ahead = a.clock.Read()
	return now
}

func (a *Actor) start() {
	a.loading = a.incarnation.Work("loading the transactions")
	a.marking = &pendingMarkers{}
	a.logic = NewCoordinator(a.Config)
	a.meter = membudget.NewMeter(a.Memory, a.logic.bytes, func() { a.put(resized{}) })
	a.life++
	a.loaded.Store(-1)
	if a.life == 1 {
		a.Log.Watch(a.watcher)
	}
	a.follow()
}

// turn does all that waits in the inbox.
func (a *Actor) turn() {
	a.taken, a.done = a.inbox.Take(a.taken), 0
	for a.done < len(a.taken) {
		x := a.taken[a.done]
		a.done++ // what panics is not tried again
		a.handle(x)
	}
	a.act()
}

func (a *Actor) handle(x any) {
	switch x := x.(type) {
	case *Request:
		if a.idle() {
			x.Done(Refusal(x.Body, kerr.NotCoordinator.Code))
			return
		}
		if !a.admitRequest(x) {
			x.Done(Refusal(x.Body, kerr.ThrottlingQuotaExceeded.Code))
			return
		}
		a.followGeneration(x)
		if !a.inquire(x) {
			a.logic.Handle(a.now(), x)
		}
	case *inquiry:
		a.inquired(x)
	case *Add:
		if a.idle() {
			x.refuse(kerr.NotCoordinator.Code)
			return
		}
		if !a.admitAdd(x) {
			x.refuse(kerr.CoordinatorNotAvailable.Code)
			return
		}
		a.logic.Add(a.now(), x)
	case resized:
		a.meter.Measure()
	case written:
		a.written(x)
	case marked:
		if x.life == a.life {
			a.marked(x)
		}
	case moved:
		a.follow()
	case read:
		if x.life == a.life {
			a.load(x)
		}
	case reserved:
		if x.life == a.life {
			a.reserved(x)
		}
	}
}

// idle says that this node does not coordinate these ids.
func (a *Actor) idle() bool {
	if a.loaded.Load() < 0 && !a.wanted {
		a.follow() // it may by now
	}
	return a.loaded.Load() < 0 && !a.wanted
}

// follow makes the coordinator follow the leadership of its log: where the log
// has a new leader, everything is read again.
func (a *Actor) follow() {
	leading, epoch := a.Log.Leading(), a.Log.LeaderEpoch()
	switch {
	case !leading && a.loaded.Load() >= 0:
		a.drop(kerr.NotCoordinator.Code)
	case leading && epoch != a.loaded.Load():
		a.reload(kerr.CoordinatorLoadInProgress.Code)
	}
}

// drop forgets everything; whoever waits is told code.
func (a *Actor) drop(code int16) {
	a.logic.Drop(code)
	a.loading.Done()
	a.marking.drop()
	a.meter.Release()
	a.life++
	a.loaded.Store(-1)
	a.wanted = false
}

// reload forgets everything and reads it from the log, when the log has told of
// every write what became of it.
func (a *Actor) reload(code int16) {
	a.drop(code)
	a.wanted = true
	a.maybeRead()
}

func (a *Actor) maybeRead() {
	if !a.wanted || a.flight > 0 {
		return
	}
	a.wanted = false
	if !a.Log.Leading() {
		return // whoever leads the next time reads it
	}
	a.loaded.Store(a.Log.LeaderEpoch())
	a.loading.Begin()
	life := a.life
	task.Go(a.crashed, func() {
		values, err := readLog(a.incarnation.Context(), a.Log)
		a.put(read{life, values, err})
	})
}

// load takes up what the log holds.
func (a *Actor) load(r read) {
	switch {
	case errors.Is(r.err, partition.ErrNotLeader), errors.Is(r.err, context.Canceled):
		a.drop(kerr.NotCoordinator.Code)
		a.follow()
		return
	case r.err != nil:
		panic(fmt.Errorf("read %s: %w", a.Log.ID(), r.err))
	}
	now := a.now()
	gapEnd := lastGapEnd(a.Log)
	for key, s := range r.values {
		if err := a.logic.load([]byte(key), s, gapEnd); err != nil { // it would be no better the next time
			a.Logger.Error("transaction coordinator skips a record that it cannot decode", "partition", a.Log.ID().String(), "key", fmt.Sprintf("%q", key), "err", err)
		}
	}
	a.logic.Loaded(now)
	a.loading.Done()
	a.meter.Measure()
	a.Logger.Debug("transactions loaded", "partition", a.Log.ID().String(), "epoch", a.loaded.Load(), "ids", len(r.values))
}

// written tells the logic what became of a write. When that is not known, or
// somebody else leads, the log is read again.
func (a *Actor) written(w written) {
	a.flight--
	switch {
	case w.life != a.life:
	case w.err == nil:
		a.logic.Written(a.now(), w.id, 0)
		a.meter.Changed()
	case errors.Is(w.err, partition.ErrNoSpace), errors.Is(w.err, partition.ErrTooLarge):
		a.Logger.Warn("cannot write transaction state", "id", w.id, "err", w.err)
		a.logic.Written(a.now(), w.id, kerr.CoordinatorNotAvailable.Code)
	case errors.Is(w.err, partition.ErrNotLeader), errors.Is(w.err, partition.ErrFencedLeaderEpoch):
		a.reload(kerr.NotCoordinator.Code)
	default:
		a.Logger.Warn("transaction coordinator failed to write; reloading its state from the log", "partition", a.Log.ID().String(), "err", w.err)
		a.reload(kerr.CoordinatorNotAvailable.Code)
	}
	a.maybeRead()
}

// marked tells the logic what became of a marker. One that its partition refuses
// as not newer is there already: an earlier life wrote it.
func (a *Actor) marked(m marked) {
	done := m.err == nil || final(m.err)
	if m.err != nil {
		a.Logger.Debug("transaction marker was rejected", "id", m.marker.ID, "partition", m.marker.Partition.String(), "final", done, "err", m.err)
	} else {
		a.logic.noteAbort(m.marker, m.at)
	}
	a.marking.answered(m.marker, done, m.err)
	a.logic.Marked(a.now(), m.marker, done)
}

func (a *Actor) reserved(r reserved) {
	if r.err != nil {
		a.Logger.Warn("cannot allocate producer ids", "err", r.err)
		r.n = 0
	}
	a.logic.IDs(a.now(), r.first, r.n)
}

// act does what the logic wants, and sets the timer.
func (a *Actor) act() {
	a.answer()
	a.wind()
}

func (a *Actor) answer() {
	for _, o := range a.logic.Take() {
		switch o := o.(type) {
		case Write:
			a.write(o)
		case Marker:
			a.mark(o)
		case Answer:
			o.Request.Done(o.Response)
		case Added:
			o.Add.Done(o.Codes)
		case FetchIDs:
			a.reserve()
		}
	}
}

// wind sets the timer to the next thing that is due.
func (a *Actor) wind() {
	at, ok := a.logic.Next()
	switch {
	case !ok && a.at != 0:
		a.timer.Stop()
		a.at = 0
		return
	case !ok || at == a.at:
		return
	}
	wait := max(0, a.clock.Until(at))
	if a.timer == nil {
		a.timer = a.incarnation.After(wait, tick{})
	} else {
		a.timer.Reset(wait)
	}
	a.at = at
}

// write appends w to the log.
func (a *Actor) write(w Write) {
	b := record.Builder{At: time.Now().UnixMilli()}
	b.Add(w.Key, w.Value)
	life := a.life
	a.flight++
	a.Log.Append(partition.Append{
		Batch: b.Batch(), Origin: partition.Coordinator, LeaderEpoch: a.loaded.Load(), MarkerCoordinatorEpoch: -1,
		Done: func(r partition.Appended) { a.put(written{life, w.ID, r.Err}) },
	})
}

// errGone says that a partition does not exist any more.
var errGone = errors.New("the partition no longer exists")

// mark appends a marker to its partition.
func (a *Actor) mark(m Marker) {
	if m.Missed {
		a.Logger.Error("transaction marker timed out; sending it again", "id", m.ID, "partition", m.Partition.String(), "epoch", m.Epoch)
	}
	a.marking.sent(a.incarnation, m)
	life, epoch := a.life, a.loaded.Load()
	batch := partitionlog.AppendMarker(nil, m.Producer, m.Epoch, partitionlog.Marker{Commit: m.Commit, CoordinatorEpoch: epoch}, cmp.Or(m.timestamp, time.Now().UnixMilli()))
	m.hint.Put(batch)
	origin := partition.Coordinator
	if m.Version < versionBumps {
		origin = partition.CoordinatorV1
	}
	a.Append(m.Partition, partition.Append{
		Batch: batch, Origin: origin, LeaderEpoch: -1, MarkerCoordinatorEpoch: epoch,
		Done: func(r partition.Appended) {
			done := func(err error) { a.put(marked{life, m, r.Base, err}) }
			if r.Err == nil || final(r.Err) {
				done(r.Err)
				return
			}
			task.Go(a.crashed, func() { done(a.orGone(m.Partition, r.Err)) })
		},
	})
}

// final says that a marker need not be written again.
func final(err error) bool {
	return errors.Is(err, errGone) || errors.Is(err, partitionlog.ErrFenced) || errors.Is(err, partitionlog.ErrCoordinatorFenced)
}

// orGone is why a marker could not be written: for good, if its partition is gone.
func (c *coordinator) orGone(id Partition, err error) error {
	ctx, cancel := context.WithTimeout(c.ctx, reserveMax)
	defer cancel()
	if gone, unknown := c.Gone(ctx, id); unknown == nil && gone {
		return fmt.Errorf("%w: %w", errGone, err)
	}
	return err
}

// reserveMax is how long producer ids may take.
const reserveMax = 10 * time.Second

func (a *Actor) reserve() {
	life := a.life
	task.Go(a.crashed, func() {
		ctx, cancel := context.WithTimeout(a.ctx, reserveMax)
		defer cancel()
		first, n, err := a.ProducerIDs(ctx)
		a.put(reserved{life, first, n, err})
	})
}

// interrupted answers those who wait: what this life knew is lost, but for the log.
func (a *Actor) interrupted() {
	a.meter.Release()
	a.abandon(a.taken[min(a.done, len(a.taken)):], kerr.CoordinatorNotAvailable.Code)
	a.taken, a.done = nil, 0
	a.logic.Drop(kerr.CoordinatorNotAvailable.Code)
	a.answer()
}

func (a *Actor) stop() {
	a.meter.Release()
	a.end()
	a.Log.Unwatch(a.watcher)
	a.abandon(a.taken[min(a.done, len(a.taken)):], kerr.NotCoordinator.Code)
	a.abandon(a.inbox.Close(), kerr.NotCoordinator.Code)
	a.logic.Drop(kerr.NotCoordinator.Code)
	a.answer()
}

// abandon answers what nobody has dealt with.
func (a *Actor) abandon(list []any, code int16) {
	for _, x := range list {
		switch x := x.(type) {
		case *Request:
			x.Done(Refusal(x.Body, code))
		case *inquiry:
			x.request.Done(Refusal(x.request.Body, code))
		case *Add:
			x.refuse(code)
		case written:
			a.flight--
		}
	}
}
