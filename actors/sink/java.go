package sink

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/sink/internal/java"
	"github.com/sluicehq/sluice/actors/supervise"
)

// patientTake is how long a Java sink that keeps asking waits at an empty channel.
const patientTake = 100 * time.Millisecond

// startJava starts the JVM of o's sink, if that is a Java class.
func (o *outlet) startJava(ctx context.Context) error {
	sink, ok := o.sink.(*java.Sink)
	if !ok {
		return nil
	}
	ctx = jvm.WithCounters(ctx, &o.Counters.Java)
	return sink.Start(jvm.WithObserver(ctx, supervise.ChildObserver{Tree: o.d.Tree, PID: o.d.self, Optional: len(o.d.Members) > 1}))
}

// startProcessor starts the JVM of the group's processor, if it needs one.
func (d *drain) startProcessor(ctx context.Context) (stop func(), err error) {
	j, ok := d.proc.(*javaProcessor)
	if !ok {
		return func() {}, nil
	}
	ctx = jvm.WithObserver(jvm.WithCounters(ctx, &d.Members[0].Counters.Java), supervise.ChildObserver{Tree: d.Tree, PID: d.self})
	if err := j.start(ctx, d.Members, d.Log.With("group", d.Name)); err != nil {
		return nil, err
	}
	return j.plugin.Close, nil
}

// javaTurn is turn for a Java sink, whose transactions need not match the batches that it takes.
func (d *drain) javaTurn(ctx context.Context, i int, sink *java.Sink) error {
	o, shared := d.members[i], len(d.members) > 1
	turn, err := sink.Begin(ctx, shared)
	if err != nil {
		if ctx.Err() == nil {
			d.failed(i, err)
		}
		return nil
	}
	l := d.take(ctx, i)
	if l == nil {
		return nil
	}
	if gaveUp, err := d.giveUp(o, l); gaveUp {
		return err
	}
	if err := o.injectedError(); err != nil {
		l.Release()
		d.rollBack(ctx, i, l, err)
		return nil
	}
	out := &offered{outlet: o}
	err = out.run(ctx, turn, l)
	if o.topic != nil && err != nil && len(o.topic.passed) > 0 {
		d.end(fmt.Errorf("%w; %w", err, errRewind)) // as the rollback would, but with the reason
	}
	out.rollBack()
	for _, s := range out.skipped { // they are offered again
		s.Event.Slab.Release()
	}
	if err == nil || out.progressed && !shared {
		d.proc.succeeded(i, time.Now())
	}
	if err != nil && ctx.Err() == nil {
		o.Counters.EventWriteFail.Add(1)
		out.noteFailure(err)
		d.failed(i, err)
	}
	return nil
}

// noteFailure tells the isolation of the events that the sink has not committed.
func (f *offered) noteFailure(err error) {
	records := -f.committed
	for i := range f.taken {
		records += f.taken[i].Records
	}
	if records > 0 {
		f.isolation.failed(&f.taken[0], records, err)
	}
}

// offered are the uncommitted batches that a Java sink has a copy of, oldest first.
type offered struct {
	*outlet
	taken      []channel.Lease // without their views
	committed  int             // records of the first batch
	skipped    []java.Skipped  // with positions from the start of the first batch
	progressed bool
}

// run offers next, and more batches as the sink asks for them, until it has committed them all.
func (f *offered) run(ctx context.Context, turn *java.Turn, next *channel.Lease) error {
	for {
		progress, err := f.offer(turn, next)
		f.settle(progress)
		if err != nil || len(f.taken) == 0 {
			return err
		}
		if ctx.Err() != nil {
			progress, err = turn.Finish()
			f.settle(progress)
			return err
		}
		if due, any := f.d.due(); any && !due.After(time.Now()) {
			f.d.handAll()
		}
		if next = nil; progress.WantsMore {
			next = f.more(ctx, progress.Patient)
		}
	}
}

func (f *offered) offer(turn *java.Turn, l *channel.Lease) (java.Progress, error) {
	if l == nil {
		return turn.Offer(nil)
	}
	defer l.Release()
	f.Counters.EventDrainAttempt.Add(int64(l.Records))
	f.taken = append(f.taken, channel.Lease{
		ID: l.ID, Life: l.Life, Epoch: l.Epoch, First: l.First, Records: l.Records, Bytes: l.Bytes, Places: slices.Clone(l.Places),
		Origin: l.Origin,
	})
	return turn.Offer(l.Views)
}

// more takes another batch, or nil. A channel that fails counts as empty, until the next turn's take.
func (f *offered) more(ctx context.Context, patient bool) *channel.Lease {
	if f.isolation.suspects > 0 || f.d.Paused.Load() || f.disturbed() {
		return nil
	}
	if patient {
		short, cancel := context.WithTimeout(ctx, patientTake)
		defer cancel()
		_ = f.taker.Await(short)
	}
	f.batching.endedEarly = true // an open transaction does not wait again
	l, err := f.lease()
	if err != nil {
		f.Counters.ChannelReadFail.Add(1)
	}
	return l
}

// settle notes more committed records, and delivers the batches that they complete.
func (f *offered) settle(p java.Progress) {
	if p.Committed == 0 {
		return
	}
	for _, s := range p.Skipped {
		s.Position += f.committed
		f.skipped = append(f.skipped, s)
	}
	f.committed, f.progressed = f.committed+p.Committed, true
	for len(f.taken) > 0 && f.committed >= f.taken[0].Records {
		f.committed -= f.taken[0].Records
		f.complete(&f.taken[0])
		f.taken = f.taken[1:]
	}
	if f.pending.records > 0 {
		f.hand()
	}
}

// complete delivers the oldest committed records, with a dead letter for each that the sink skipped.
func (f *offered) complete(l *channel.Lease) {
	f.letters = f.letters[:0]
	for ; len(f.skipped) > 0 && f.skipped[0].Position < l.Records; f.skipped = f.skipped[1:] {
		s := f.skipped[0]
		defer s.Event.Slab.Release()
		f.deadLetter(s.Event.Slab, s.Event.First, "serialize", s.Reason)
	}
	for i := range f.skipped {
		f.skipped[i].Position -= l.Records
	}
	if err := f.d.setAside(f.outlet); err != nil {
		f.fail(err)
	}
	if f.failure() == nil { // else the run ends, and the records are offered again
		f.d.delivered(f.outlet, l)
	}
}

// rollBack rolls back what the sink has not committed.
func (f *offered) rollBack() {
	if len(f.taken) == 0 {
		return
	}
	if f.pending.records > 0 {
		f.commits <- f.cut() // a topic channel's rollback may end the run
	}
	f.taker.Rollback(&f.taken[0])
	if f.committed > 0 {
		f.retake(&f.taken[0])
	}
	for i := range f.taken[1:] {
		f.taker.Rollback(&f.taken[i+1])
	}
}

// retake settles the committed start of a batch that was just rolled back, since a channel settles
// only whole batches. If another sink of the channel is faster, those records are delivered twice.
func (f *offered) retake(whole *channel.Lease) {
	l, err := f.taker.Take(f.committed)
	if err != nil || l == nil {
		return
	}
	l.Release()
	if l.Life == whole.Life && len(l.Places) <= len(whole.Places) && slices.Equal(l.Places, whole.Places[:len(l.Places)]) {
		f.complete(l)
	} else {
		f.taker.Rollback(l)
	}
}
