package source

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/record"
)

// plan is what of a batch goes where. It is used again for another batch.
type plan struct {
	required, optional []share
	pieces             [][]share // see cut
	rules              []dropped
	dropped            int
	records            int // of the batch, before anything was dropped
	intercepted        int // interceptors that are done with the batch; a retry skips them
	dead               rejected
	java               interceptor.JavaMode
}

// dropped is how many records a rule left out.
type dropped struct {
	rule string
	n    int
}

type share struct {
	channel int // in the source's list
	batch   *record.Slab
}

var plans = sync.Pool{New: func() any { return new(plan) }}

func newPlan(batch *record.Slab) *plan {
	p := plans.Get().(*plan)
	p.records = batch.Len()
	return p
}

// free makes p ready for another batch. Its shares are handed on or released.
func (p *plan) free() {
	clear(p.required)
	clear(p.optional)
	clear(p.pieces)
	*p = plan{required: p.required[:0], optional: p.optional[:0], pieces: p.pieces[:0], rules: p.rules[:0]}
	plans.Put(p)
}

// release gives back what was not handed on.
func (p *plan) release() {
	drain(p.required)
	drain(p.optional)
}

// shape runs the interceptors and the selector over batch, whose reference
// goes into p. After an error it may be called again with both.
func (e *emitter) shape(p *plan, batch *record.Slab) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer batch.Release()
	if err := e.fill(p, batch); err != nil {
		return err
	}
	for _, d := range p.rules { // after an error it would come again
		e.drop(d.rule, d.n)
	}
	return nil
}

// catch, deferred, turns a panic into errPoisoned and fails the actor.
func (e *emitter) catch(err *error) {
	if r := recover(); r != nil {
		e.Tree.System().Root.Send(e.self, poisoned{r, debug.Stack()})
		*err = errPoisoned
	}
}

// intercept runs the interceptors before number end that have not had the batch. The caller holds mu.
func (e *emitter) intercept(p *plan, batch *record.Slab, end int) (err error) {
	defer e.catch(&err)
	if batch.Time() == 0 { // a custom source need not say when it read; sinks date events by it
		batch.SetTime(time.Now().UnixMilli())
	}
	for p.intercepted < end {
		i, before := p.intercepted, batch.Len()
		if e.letters.skips(i) {
			p.intercepted++
			continue
		}
		if java, ok := e.chain[i].(*interceptor.Java); ok {
			result, err := java.InterceptAll(batch, p.java)
			if err != nil {
				return err
			}
			e.passedJava(p, result, before-batch.Len())
			continue
		}
		events := before
		before += len(p.dead.letters)
		e.letters.collect(&p.dead, i)
		if err := e.chain[i].Intercept(batch); err != nil {
			return fmt.Errorf("%s: %w", e.rules[i], err)
		}
		e.countRejections(i, events, e.letters.rejected, e.letters.code)
		if n := before - batch.Len() - len(p.dead.letters); n > 0 {
			p.drop(e.rules[i], n)
		}
		p.intercepted++
	}
	return nil
}

func (e *emitter) fill(p *plan, batch *record.Slab) (err error) {
	defer e.catch(&err)
	if err := e.intercept(p, batch, len(e.chain)); err != nil {
		return err
	}
	if err := e.letters.write(&p.dead); err != nil {
		return err
	}
	if batch.Len() == 0 {
		return nil
	}
	if java, ok := e.selector.(*javaSelector); ok {
		if err := java.ask(batch); err != nil {
			return err
		}
	}
	e.TapOut.Offer(batch)
	e.selector.choose(batch, &e.routes)
	if e.routes.dropped > 0 {
		p.drop("selector", e.routes.dropped)
	}
	p.required = addShares(p.required, batch, e.routes.required)
	p.optional = addShares(p.optional, batch, e.routes.optional)
	return nil
}

// passedJava moves p past consecutive Java interceptors. Where one adds events, only the net loss counts as dropped.
func (e *emitter) passedJava(p *plan, result interceptor.JavaResult, loss int) {
	events := p.records - p.dropped - len(p.dead.letters)
	for _, r := range result.Rejected {
		p.dead.letters = append(p.dead.letters, deadletter.Decode(r.Line))
	}
	loss -= len(result.Rejected)
	for _, n := range result.Dropped {
		e.countRejections(p.intercepted, max(events, 0), result.RejectedBy(e.letters.names[p.intercepted]), interceptor.CodeException)
		if n = min(n, loss); n > 0 {
			p.drop(e.rules[p.intercepted], n)
			loss -= n
		}
		p.intercepted++
	}
}

func (p *plan) drop(rule string, n int) {
	p.dropped += n
	p.rules = append(p.rules, dropped{rule, n})
}

func addShares(list []share, batch *record.Slab, parts []part) []share {
	for i := range parts {
		switch part := &parts[i]; {
		case part.all:
			batch.Retain()
			list = append(list, share{i, batch})
		case len(part.which) > 0:
			list = append(list, share{i, batch.Subset(part.which)})
		}
	}
	return list
}

// cut makes pieces of the required shares of p, so that none is larger than its
// channel. A plan that needs no cut, or has no shares, is one piece.
func (e *emitter) cut(p *plan) [][]share {
	n := 1
	for _, s := range p.required {
		capacity := e.Channels[s.channel].Capacity()
		n = max(n, (s.batch.Len()+capacity-1)/capacity)
	}
	if e.oversized(p) {
		return e.splitBySize(p)
	}
	if n == 1 {
		p.pieces = append(p.pieces, p.required)
		return p.pieces
	}
	p.pieces = append(p.pieces, make([][]share, n)...)
	for _, s := range p.required {
		size := (s.batch.Len() + n - 1) / n
		for i := range p.pieces {
			if from, to := i*size, min((i+1)*size, s.batch.Len()); from < to {
				p.pieces[i] = append(p.pieces[i], share{s.channel, s.batch.Subset(indices(from, to))})
			}
		}
		s.batch.Release()
	}
	return p.pieces
}

func indices(from, to int) []int {
	list := make([]int, 0, to-from)
	for i := from; i < to; i++ {
		list = append(list, i)
	}
	return list
}

func drain(shares []share) {
	for _, s := range shares {
		s.batch.Release()
	}
}

func copiesOf(shares []share) int {
	n := 0
	for _, s := range shares {
		n += s.batch.Len()
	}
	return n
}

// drop counts records that a rule left out.
func (e *emitter) drop(rule string, n int) {
	v, ok := e.dropped.Load(rule)
	if !ok {
		v, _ = e.dropped.LoadOrStore(rule, new(atomic.Int64))
	}
	v.(*atomic.Int64).Add(int64(n))
}
