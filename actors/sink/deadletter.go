package sink

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// aside is what a sink or group has written to its dead letters. It belongs to
// the run.
type aside struct {
	records  int
	told     time.Time // when the log heard of it last
	toldLost time.Time // likewise, of letters that a full queue discarded
}

// tellEvery is how often the log hears of dead letters while they go on.
const tellEvery = time.Minute

// deadLetter is api.Env.DeadLetter.
func (o *outlet) deadLetter(batch *record.Slab, i int, code, reason string) {
	l := deadletter.NewLetter(deadletter.Origin{Sink: o.Name}, batch, i, code, reason)
	if o.topic != nil {
		o.topic.identify(&l, batch, i)
	}
	o.letters = append(o.letters, l)
}

// setAside writes the letters of the batch that o is done with, and tells of them.
func (d *drain) setAside(o *outlet) error {
	if len(o.letters) == 0 {
		return nil
	}
	if o.topic.returnsLetters() {
		o.pending.dead += len(o.letters)
		o.pending.returned += len(o.letters)
		return nil
	}
	if o.topic != nil {
		if err := o.topic.session.CommitPoll(); err != nil {
			return err
		}
	}
	discarded, err := d.dead.Add(o.letters)
	if err != nil {
		return err
	}
	o.pending.dead += len(o.letters)
	last := &o.letters[len(o.letters)-1]
	now, why := time.Now(), last.Reason
	if discarded > 0 && now.Sub(d.aside.toldLost) >= tellEvery {
		d.aside.toldLost = now
		d.Log.Error("the dead-letter queue is full; undeliverable events are discarded", "sink", o.Name, "file", d.DeadLetters, "err", why)
	}
	if discarded == len(o.letters) {
		return nil
	}
	d.aside.records += len(o.letters) - discarded
	d.checkRoom = true
	// Readers of the admin API see remarks, and a reason may quote the event.
	d.Tree.Remark(d.self, fmt.Sprintf("%s written to the dead-letter file %s: %s",
		plural.Irregular(d.aside.records, "event could not be delivered and was", "events could not be delivered and were"), d.DeadLetters, last.Code))
	if now.Sub(d.aside.told) >= tellEvery {
		d.aside.told = now
		d.Log.Warn("undeliverable events are written to the dead-letter file",
			"sink", o.Name, "events", d.aside.records, "file", d.DeadLetters, "err", why)
	}
	return nil
}

// roomPoll is how often a sink looks whether its full dead-letter queue has room again.
const roomPoll = 200 * time.Millisecond

// awaitRoom holds up a sink whose last letters filled its queue. It waits after the write and not
// before, since refusing letters would mean delivering the rest of their batch again.
func (d *drain) awaitRoom(ctx context.Context) {
	d.checkRoom = false
	full := d.dead.Full()
	if full == nil {
		return
	}
	d.Log.Error("sink is paused", "sink", d.Name, "err", full)
	d.Tree.Note(d.self, supervise.Backoff, full.Error(), 0)
	for ctx.Err() == nil && d.dead.Full() != nil {
		d.sleep(ctx, time.Now().Add(roomPoll))
	}
	if ctx.Err() == nil {
		d.Log.Info("sink resumes: its dead-letter queue has room", "sink", d.Name)
		d.Tree.Note(d.self, supervise.Running, "", 0)
	}
}

// codeFailures is the code of an event that has reached deadLetter.afterFailures.
const codeFailures = "delivery_failed"

// giveUp makes a dead letter of l if it is an event that has failed too often, and then releases l.
// The backoff is not reset, so during an outage events go no faster than they are retried.
func (d *drain) giveUp(o *outlet, l *channel.Lease) (gaveUp bool, err error) {
	f, exhausted := o.isolation.exhausted(l)
	if !exhausted {
		return false, nil
	}
	defer l.Release()
	reason := topologies.Redact(fmt.Sprintf("%s (failures: %d)", f.last, f.count))
	o.letters = o.letters[:0]
	o.deadLetter(l.Views[0].Slab, l.Views[0].First, codeFailures, reason)
	if err := d.setAside(o); err != nil {
		return true, err
	}
	d.delivered(o, l)
	o.hand()
	return true, nil
}
