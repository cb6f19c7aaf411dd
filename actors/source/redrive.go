package source

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// Redriver sends a source's dead letters through its interceptors and selector into its channels.
// It has instances of its own, so it also works while the source is waiting or has finished.
// It belongs to one goroutine.
type Redriver struct {
	// Unredacted lets letters pass that would be refused with ErrMasking.
	Unredacted bool

	emitter *emitter
	alive   context.Context // until the source is stopped or replaced
	stops   []func()
}

// Redriver starts the source's interceptors once more. The result must be closed.
func (r Ref) Redriver(ctx context.Context) (*Redriver, error) {
	s := r.spec
	e := &emitter{Spec: s, self: r.pid, letters: newDeadLetters(s, r.pid), putters: make(chan *putter, puttersMax), redrives: true}
	for _, name := range e.letters.names {
		e.rules = append(e.rules, "interceptor "+name)
	}
	alive, cancel := s.Tree.While(ctx, r.pid.Id)
	d := &Redriver{emitter: e, alive: alive, stops: []func(){cancel, e.close}}
	if err := d.start(); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Redriver) start() (err error) {
	e := d.emitter
	settings := e.Settings.Afresh() // the running source has its own record of failures
	if e.chain, err = interceptor.Chain(settings, interceptor.Env{Compat: e.Compat, Log: e.Log, DeadLetters: e.letters, Routes: e.Routes}); err != nil {
		return err
	}
	e.letters.chain = e.chain
	stop, err := interceptor.Start(d.alive, e.chain)
	if err != nil {
		return err
	}
	d.stops = append(d.stops, stop)
	names, _ := e.channelNames()
	if e.selector, err = newSelector(settings, names, e.Compat); err != nil {
		return err
	}
	if stop, err = startSelector(d.alive, e.selector, e.Log); err == nil {
		d.stops = append(d.stops, stop)
	}
	return err
}

// Close stops the interceptors.
func (d *Redriver) Close() {
	for _, stop := range slices.Backward(d.stops) {
		stop()
	}
}

// Send returns nil when each of letters is safe in its channels as channel.PutAndSettle has it,
// is a dead letter again, or was dropped by a rule. They must go the SameWay.
func (d *Redriver) Send(letters []deadletter.Letter) error {
	if d.alive.Err() != nil {
		return context.Cause(d.alive)
	}
	e := d.emitter
	way, err := resume(e.letters.steps, &letters[0], d.Unredacted)
	if err != nil {
		return err
	}
	if way.reparse {
		letters = slices.Clone(letters)
		for i := range letters {
			interceptor.RestoreLine(&letters[i])
		}
	}
	e.letters.skip(way.skipped)
	batch := deadletter.Batch(letters)
	p := newPlan(batch)
	defer p.free()
	p.java = interceptor.JavaMode{Reject: true, Source: e.Name}
	e.ledger.begin(p.records)
	if err := e.shape(p, batch); err != nil {
		e.ledger.undo(p.records)
		return err
	}
	e.ledger.routePlan(p, copiesOf(p.required))
	pieces := e.cut(p)
	for i, piece := range pieces {
		if err := d.put(piece); err != nil {
			for _, late := range pieces[i+1:] {
				e.refuse(late)
			}
			drain(p.optional)
			return err
		}
	}
	e.bestEffort(p.optional)
	return nil
}

// put takes over the references of piece.
func (d *Redriver) put(piece []share) error {
	e, copies, stored := d.emitter, copiesOf(piece), false
	shares := make([]channel.Share, len(piece))
	for i, s := range piece {
		shares[i] = channel.Share{To: e.Channels[s.channel], Batch: s.batch}
	}
	err := channel.PutAndSettle(d.alive, e.Spec.Store, shares, func() {
		stored = true
		e.ledger.arrive(copies)
	})
	if !stored {
		e.ledger.lose(copies, len(piece))
	}
	return err
}
