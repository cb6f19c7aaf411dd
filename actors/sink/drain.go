package sink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/java"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// drain is one run of a sink or group: it takes leases, delivers them, and
// commits what was delivered in the background, several leases at a time, so
// that the next batch is written while the one before is synced.
type drain struct {
	*Spec
	self    *actor.PID
	end     context.CancelCauseFunc
	members []*outlet
	proc    processor
	dead    *deadletter.File
	dry     []*outlet // whose channels were found empty since the last wait, one for each channel
	waiting bool      // noted as BACKOFF

	checkRoom bool // dead letters were written in the last turn

	lingers  bool            // a partial batch may wait in this turn
	flushEnd time.Time       // when a run that is being halted stops taking; else zero
	unwoken  context.Context // see beginWait
	wake     context.CancelFunc
}

// run delivers until ctx ends. An error means that the run cannot go on:
// what was not committed is offered again, and the next run begins where the
// last commit was.
func (d *drain) run(ctx context.Context) (err error) {
	d.dead = deadletter.New(d.DeadLetterQueue, d.DeadLetters, d.cipher())
	defer d.drop()
	defer d.flusher.rest()
	defer d.acceptMerges()()
	names := make([]string, len(d.Members))
	for i, m := range d.Members {
		names[i] = m.Name
	}
	if d.proc, err = newProcessor(d.Processor, d.Settings, names, d.Compat); err != nil {
		return err
	}
	stop, err := d.startProcessor(ctx)
	if err != nil {
		return err
	}
	defer stop()
	for _, m := range d.Members {
		// What an earlier run has taken is given up first: its commits are then either
		// before the write that is waited for, or refused.
		d.members = append(d.members, d.open(m))
		if m.Channel.AwaitStart(ctx) != nil {
			break
		}
	}
	for _, i := range d.proc.unused() {
		d.Log.Warn("sink is never used: another sink in its group has the same priority; give each its own", "sink", names[i], "group", d.Name)
	}
	for i, o := range d.members {
		d.ready(ctx, i, o) // so that what is wrong shows before the first record
	}
	if !d.waiting { // after a run that failed
		d.Tree.Note(d.self, supervise.Running, "", 0)
	}
	d.tried()
	for ctx.Err() == nil {
		if d.Paused.Load() {
			d.sleep(ctx, time.Now().Add(pausePoll))
			continue
		}
		i, ok, retryAt := d.proc.next(time.Now())
		if !ok {
			d.sleep(ctx, retryAt)
			continue
		}
		if !d.beginTurn(ctx) {
			break
		}
		d.runMerges(ctx)
		if err := d.turn(ctx, i); err != nil {
			return err
		}
		d.members[i].commitRedrive()
		if d.checkRoom {
			d.awaitRoom(ctx)
		}
	}
	if cause := context.Cause(ctx); !errors.Is(cause, runloop.ErrHalted) {
		return cause
	}
	return d.finish()
}

// pausePoll is how often a paused sink checks whether it was resumed.
const pausePoll = 100 * time.Millisecond

// turn lets sink i deliver one batch, or waits until there is one.
func (d *drain) turn(ctx context.Context, i int) error {
	o := d.members[i]
	if !d.awaitResume(ctx, o) || !d.ready(ctx, i, o) {
		return nil
	}
	if sink, ok := o.sink.(*java.Sink); ok {
		return d.javaTurn(ctx, i, sink)
	}
	l := d.take(ctx, i)
	if l == nil {
		return nil
	}
	if err := o.before(l); err != nil {
		l.Release()
		o.taker.Rollback(l)
		return err
	}
	if gaveUp, err := d.giveUp(o, l); gaveUp {
		return err
	}
	o.Counters.EventDrainAttempt.Add(int64(l.Records))
	o.batch = api.Batch{Views: l.Views, Channel: o.Channel.StateName(), First: l.First, Places: l.Places, Origin: l.Origin}
	if !o.Channel.Placed() {
		o.batch.First = -1
	}
	o.letters = o.letters[:0]
	err := o.injectedError()
	if err == nil {
		began := time.Now()
		err = o.deliver(ctx)
		if errors.Is(err, private.ErrCommitFirst) {
			o.commits <- o.cut()
			o.letters = o.letters[:0]
			err = o.deliver(ctx)
		}
		o.shrink.note(l.Records, time.Since(began), err)
		o.lookahead = lookaheadAfter(l, err)
	}
	o.batch = api.Batch{}
	l.Release()
	if err != nil {
		d.rollBack(ctx, i, l, err)
		return nil
	}
	// The sink has taken the batch, so that the run is over when this fails.
	if err := d.setAside(o); err != nil {
		return err
	}
	d.proc.succeeded(i, time.Now())
	d.delivered(o, l)
	o.hand()
	return nil
}

// rollBack returns a lease that sink i did not deliver because of err.
func (d *drain) rollBack(ctx context.Context, i int, l *channel.Lease, err error) {
	o := d.members[i]
	o.taker.Rollback(l)
	if ctx.Err() == nil {
		o.Counters.EventWriteFail.Add(1)
		o.isolation.failed(l, l.Records, err)
		d.failed(i, err)
	}
}

// take returns a lease for sink i. Without one it has dealt with the failure, or waited.
func (d *drain) take(ctx context.Context, i int) *channel.Lease {
	o := d.members[i]
	l, err := o.lease()
	if err != nil {
		o.Counters.ChannelReadFail.Add(1)
		d.failed(i, err)
		return nil
	}
	if l == nil {
		o.Counters.BatchEmpty.Add(1)
		d.empty(ctx, i)
	}
	return l
}

// ready makes sink i where it is not made, and says whether there is one.
func (d *drain) ready(ctx context.Context, i int, o *outlet) bool {
	if o.sink != nil {
		return true
	}
	if err := o.make(ctx); err != nil {
		o.sink = nil
		o.Counters.ConnectionFailed.Add(1)
		d.failed(i, fmt.Errorf("start sink %s: %w", o.Name, err))
		return false
	}
	d.works(o)
	return true
}

func (d *drain) failed(i int, err error) {
	now := time.Now()
	d.proc.failed(i, now)
	*d.members[i].batching = batching{} // a retry does not wait
	d.members[i].troubled(err, now)
	_, ok, retryAt := d.proc.next(now)
	retry := d.proc.pause(i, now)
	if !ok {
		retry = max(retry, retryAt.Sub(now))
	}
	d.Log.Warn("delivery failed", "sink", d.members[i].Name, "err", err, "retry", retry)
	if !ok {
		d.waiting = true
		d.Tree.Note(d.self, supervise.Backoff, err.Error(), retryAt.Sub(now))
	}
	d.Tree.NoteStack(d.self, err)
}

func (d *drain) delivered(o *outlet, l *channel.Lease) {
	d.works(o)
	if l.Records >= min(o.Batch, o.most()) {
		o.Counters.BatchComplete.Add(1)
	} else {
		o.Counters.BatchUnderflow.Add(1)
	}
	o.isolation.done(l)
	o.taker.delivered(l, &o.pending)
}

// works notes that o is well, and so the sink or group.
func (d *drain) works(o *outlet) {
	o.trouble.Store(nil)
	if d.waiting {
		d.waiting = false
		d.Tree.Note(d.self, supervise.Running, "", 0)
	}
}

// empty lets another sink have the turn of sink i, whose channel is empty, or
// waits.
func (d *drain) empty(ctx context.Context, i int) {
	if !d.isDry(i) {
		d.dry = append(d.dry, d.members[i])
	}
	if ok, retryAt := d.proc.pass(d.isDry, time.Now()); !ok {
		d.idle(ctx, retryAt)
		d.dry = d.dry[:0]
	}
}

func (d *drain) isDry(i int) bool {
	return slices.ContainsFunc(d.dry, func(o *outlet) bool { return o.Channel == d.members[i].Channel })
}

// idle waits until there is something to take, or to commit, or until retryAt
// where that is not zero.
func (d *drain) idle(ctx context.Context, retryAt time.Time) {
	if !d.flushEnd.IsZero() {
		d.endFlush(ctx)
		return
	}
	due, any := d.due()
	if any && !due.After(time.Now()) {
		d.handAll()
		if _, still := d.due(); !still {
			return
		}
		due = time.Now().Add(commitEvery)
	}
	if !retryAt.IsZero() && (!any || retryAt.Before(due)) {
		due, any = retryAt, true
	}
	ctx = d.beginWait(ctx)
	if any {
		short, cancel := context.WithDeadline(ctx, due)
		defer cancel()
		ctx = short
	}
	d.await(ctx)
}

// await returns when there may be something in a channel that was empty, or ctx
// ends.
func (d *drain) await(ctx context.Context) {
	if len(d.dry) == 1 {
		d.dry[0].awaitDue(ctx)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all task.Group
	for _, o := range d.dry {
		all.Start(func() {
			defer cancel()
			o.awaitDue(ctx)
		})
	}
	all.Wait()
}

// sleep waits until at, and commits meanwhile what is due.
func (d *drain) sleep(ctx context.Context, at time.Time) {
	d.flusher.rest()
	for wait := time.Until(at); wait > 0 && ctx.Err() == nil; wait = time.Until(at) {
		if _, any := d.due(); any {
			d.handAll()
			wait = min(wait, commitEvery) // it may have enough to do just now
		}
		backoff.Sleep(ctx, wait)
	}
}

// due is when the next commit should be.
func (d *drain) due() (at time.Time, any bool) {
	for _, o := range d.members {
		if t, ever := o.dueAt(); ever && (!any || t.Before(at)) {
			at, any = t, true
		}
	}
	return at, any
}

func (d *drain) handAll() {
	for _, o := range d.members {
		if o.pending.records > 0 {
			o.tryHand()
		}
	}
}

// finish commits what is delivered and closes the sinks.
func (d *drain) finish() error {
	for _, o := range d.members {
		if o.pending.records > 0 {
			o.commits <- o.cut()
		}
	}
	d.land(finishMax)
	var errs []error
	for _, o := range d.members {
		switch sink, ok := o.sink.(api.Abandoner); {
		case o.sink == nil:
		case o.failure() != nil && ok:
			sink.Abandon() // what is not committed is not to be finished
		default:
			errs = append(errs, o.sink.Close())
		}
		o.sink = nil
		errs = append(errs, o.failure())
		o.real.close()
		o.taker.Close()
	}
	d.members = nil
	return errors.Join(errs...)
}

// drop ends the run as a crash would: what is not committed is offered again,
// and the sinks are left as they are for the next run to mend.
func (d *drain) drop() {
	d.land(0)
	for _, o := range d.members {
		if sink, ok := o.sink.(api.Abandoner); ok {
			sink.Abandon()
		}
		o.real.close()
		o.taker.Close()
	}
	d.members = nil
}

// finishMax is how long a sink that ends waits for others to do what lies
// before its commits. Then its records are offered again, and its files are cut.
const finishMax = 2 * time.Second

// land ends the committing goroutines, and returns when it is known of every
// commit whether it is written: at the latest after patience all that are not
// are given up.
func (d *drain) land(patience time.Duration) {
	for _, o := range d.members {
		if o.commits != nil {
			close(o.commits)
			o.done.Wait()
			o.commits = nil
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, o := range d.members {
		select {
		case <-o.last:
		case <-ctx.Done():
		}
	}
	for _, o := range d.members {
		o.taker.Abandon()
	}
	for _, o := range d.members {
		select {
		case <-o.last:
		case <-time.After(commitMax): // the channel has failed over it
			o.ground()
			<-o.last
		}
	}
}
