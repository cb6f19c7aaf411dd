package source

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/persistence"
)

// put hands shares to their channels, without waiting for the disk.
func (e *emitter) put(ctx context.Context, shares []share, at api.Checkpoint) error {
	p := e.putter()
	defer e.free(p)
	tracked := at.Stream != ""
	memory, bytes := 0, 0
	var value []byte
	if tracked {
		value = encodeCheckpoint(at)
	}
	for _, s := range shares {
		c := e.Channels[s.channel]
		bytes = max(bytes, s.batch.BodyBytes())
		one := channel.Share{To: c, Batch: s.batch}
		if !c.Durable() {
			memory++
			s.batch.Fit()
		}
		if tracked {
			key := persistence.KV{Key: e.checkpointKey(s.channel, at.Stream), Value: value}
			if c.Durable() {
				one.Checkpoint = key
			} else {
				one.Mark = channel.Mark{Settled: e.settled, Key: key}
			}
		}
		p.shares = append(p.shares, one)
	}
	l := newLanding(e, shares)
	l.bytes = bytes
	e.writing.add(bytes)
	if tracked {
		l.tracked, l.seq = true, e.flights.add(at, e.lagging(shares, at), memory+1, bytes)
		for i := range p.shares {
			if m := &p.shares[i].Mark; m.Settled != nil {
				m.Seq = l.seq
			}
		}
	}
	if len(p.shares) == 0 {
		l.done(nil)
		return nil
	}
	err := channel.Put(ctx, p.Asker, e.Spec.Store, p.shares, 0, l.done)
	if err != nil {
		if tracked {
			e.flights.abort(l.seq)
		}
		e.writing.add(-bytes)
		l.free()
	}
	return err
}

// lagging are the channels that do not have everything up to at once they have
// shares; of a stream that is gone all are.
func (e *emitter) lagging(shares []share, at api.Checkpoint) (names []string) {
	for i, c := range e.Channels {
		has := slices.ContainsFunc(shares, func(s share) bool { return s.channel == i }) || e.stored.has(c.StateName(), at)
		if (!has || at.Gone) && (e.Optional == nil || !e.Optional(i)) {
			names = append(names, c.StateName())
		}
	}
	return names
}

// keysMax is how many streams an emitter knows the keys of.
const keysMax = 1024

// checkpointKey is where the checkpoint of a stream in channel i is kept. It is
// made once for many batches, and never changed.
func (e *emitter) checkpointKey(i int, stream string) []byte {
	keys := e.keys[stream]
	if keys == nil {
		if len(e.keys) >= keysMax {
			clear(e.keys)
		}
		for _, c := range e.Channels {
			keys = append(keys, e.key(c.StateName(), keyPut+stream))
		}
		e.keys[stream] = keys
	}
	return keys[i]
}

// settle notes that a share of batch seq has reached its end, and tells the
// actor. It counts also while there is no actor to be told.
func (e *emitter) settle(seq uint64) {
	if e.flights.done(seq) {
		e.Tree.System().Root.Send(e.self, settled{})
	}
}

// landing is what is left to do when a batch is in its channels, or is lost. It
// is used again for another one.
type landing struct {
	e       *emitter
	records int // copies, in all shares
	shares  int
	bytes   int
	tracked bool
	seq     uint64
	done    func(error) // is land, bound once
}

var landings sync.Pool // of *landing

func newLanding(e *emitter, shares []share) *landing {
	l, ok := landings.Get().(*landing)
	if !ok {
		l = new(landing)
		l.done = l.land
	}
	l.e, l.records, l.shares = e, copiesOf(shares), len(shares)
	return l
}

func (l *landing) free() {
	*l = landing{done: l.done}
	landings.Put(l)
}

func (l *landing) land(err error) {
	now := *l
	l.free()
	e := now.e
	e.writing.add(-now.bytes)
	<-e.window
	if err != nil {
		if now.tracked {
			e.flights.abort(now.seq)
		}
		e.ledger.lose(now.records, now.shares)
		e.stopped(fmt.Errorf("store a batch: %w", err))
		return
	}
	e.ledger.arrive(now.records)
	if now.tracked {
		e.settle(now.seq)
	}
}

// putter is what one goroutine needs to put one batch after the other.
type putter struct {
	*ask.Asker
	shares []channel.Share
	stored chan error  // holds one answer
	done   func(error) // answers stored
}

func (e *emitter) putter() *putter {
	select {
	case p := <-e.putters:
		return p
	default:
	}
	p := &putter{Asker: ask.NewAsker(e.Tree.System()), stored: make(chan error, 1)}
	p.done = func(err error) { p.stored <- err }
	return p
}

// puttersMax is how many putters are kept that nobody uses just now.
const puttersMax = 16

func (e *emitter) free(p *putter) {
	clear(p.shares)
	p.shares = p.shares[:0]
	select {
	case e.putters <- p:
	default:
		p.Close()
	}
}

// close ends the putters, all of which are free when the run is over.
func (e *emitter) close() {
	for {
		select {
		case p := <-e.putters:
			p.Close()
		default:
			return
		}
	}
}
