package sink

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/actors/internal/runloop"
	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
)

// outlet is one sink of the run with what it has delivered.
type outlet struct {
	*Member
	d       *drain
	sink    api.Sink
	real    *realSink
	taker   supply
	topic   *letterSupply   // taker, behind a topic channel
	every   time.Duration   // between two commits
	planner private.Planner // the sink, if it says when to commit
	exact   bool            // see before
	life    uint64          // of the channel, as of the last lease
	pending uncommitted
	batch   api.Batch           // being delivered
	letters []deadletter.Letter // of that batch

	isolation isolation
	shrink    shrink
	lookahead int // see lookaheadAfter
	batching  *batching
	waitMax   time.Duration // for a full batch

	commits chan uncommitted
	done    sync.WaitGroup // the committing goroutine
	flying  context.Context
	ground  context.CancelFunc // ends the wait for answers
	last    chan struct{}      // closed when everything begun is answered; of the committing goroutine
	out     atomic.Int64       // commits not answered
	err     atomic.Pointer[error]
}

// uncommitted are leases that are delivered and not settled.
type uncommitted struct {
	life     uint64
	epoch    uint64
	leases   []uint64
	position topicreader.Position // in the place of leases
	records  int
	bytes    int
	since    time.Time
	part     api.Pending // of a Durable sink
	dead     int
	returned int // of dead: see letterSupply.returnsLetters
	landed   api.State
	redriven *redriveBatch // that waits for this commit
	// barrier, if set, makes this no commit. It gets the outlet's last, once the earlier commits have begun.
	barrier chan<- chan struct{}
}

func (p *uncommitted) add(l *channel.Lease) {
	if p.records == 0 {
		p.since, p.life, p.epoch = time.Now(), l.Life, l.Epoch
	}
	p.records += l.Records
	p.bytes += l.Bytes
}

func (p *uncommitted) message(state []persistence.KV) *channel.Commit {
	return &channel.Commit{Life: p.life, Leases: p.leases, Dead: p.dead, State: state}
}

// How much may be delivered before it is committed, and how long it may wait.
const (
	commitBytes      = 4 << 20
	commitBytesMax   = 32 << 20 // here delivering waits for the commit
	commitLeasesMax  = 1024
	commitEvery      = 10 * time.Millisecond
	commitEveryDisk  = 50 * time.Millisecond  // a sink whose files are synced, behind a durable channel
	commitEveryCache = 100 * time.Millisecond // the same behind a memory channel: the room is free already
)

func (d *drain) open(m *Member) *outlet {
	m.trouble.Store(nil) // of an earlier run
	m.watched.Store(nil)
	o := &outlet{Member: m, d: d, taker: d.supplyOf(m), commits: make(chan uncommitted, 1), last: make(chan struct{})}
	close(o.last)
	o.batching = d.batchingOf(m)
	o.topic, _ = o.taker.(*letterSupply)
	o.isolation.after = m.DeadLetterAfter
	o.flying, o.ground = context.WithCancel(o.taker.Alive())
	o.done.Add(1)
	task.Go(o.crashed, func() {
		defer o.done.Done()
		o.commitAll()
	})
	return o
}

// slowStart reports a sink that has been starting since then, once that takes long.
type slowStart time.Time

const slowStartAfter = 5 * time.Second

func (s slowStart) Problem() *api.Problem {
	if time.Since(time.Time(s)) < slowStartAfter {
		return nil
	}
	return &api.Problem{Reason: "still starting: it is recovering the files of its last run, or its destination does not answer", Since: time.Time(s)}
}

// make makes the sink of an outlet, with the state that it has kept.
func (o *outlet) make(ctx context.Context) error {
	state, err := o.taker.state(ctx)
	if err != nil {
		return err
	}
	if err := o.makeReal(ctx); err != nil {
		return err
	}
	portable := o.Channel.Topic() != nil
	o.watched.Store(new(watched(slowStart(time.Now()))))
	o.sink, err = o.d.Kinds.New(o.Settings, api.Env{
		Log: o.d.Log.With("sink", o.Name), Agent: o.d.Agent, Name: o.Name, Compat: o.d.Compat, State: state, Replays: o.Replays,
		Counters: &o.Counters, Sole: o.Sole, Portable: portable,
		StagingDir: o.d.stagingDir(o.StateName()), AdmitStaging: o.d.admitStaging, StagingCipher: o.d.cipher(),
		ScratchDir: below(o.d.Scratch, o.StateName()),
		OnPanic:    o.panicked,
		Keep:       o.taker.keep,
		Draining:   o.d.draining,
		DeadLetter: o.deadLetter,
		StateID:    o.d.stateAgent() + "/" + o.StateName(),
		Internal: private.Env{
			FlatPaths: o.Identity.FlatPaths(), Checkpoints: checkpointsOf(ctx, o.taker), Faults: o.d.Tree.Faults(), Schemas: o.d.Schemas,
		},
	})
	if err == nil {
		err = o.startJava(ctx)
	}
	o.watched.Store(nil)
	if err != nil {
		return err
	}
	if w, ok := o.sink.(watched); ok {
		o.watched.Store(&w)
	}
	if portable {
		o.planner, _ = o.sink.(private.Planner)
		if err := o.topic.start(o.sink); err != nil {
			o.fail(err)
		} else {
			o.inbox.Store(o.topic.inbox)
		}
	}
	_, durable := o.sink.(api.Durable)
	o.exact = durable && !o.Channel.Placed()
	o.waitMax = o.batchDuration()
	switch {
	case !durable && !portable:
		o.every = commitEvery
	case o.exact:
		o.every = commitEveryCache
	default:
		o.every = commitEveryDisk
	}
	return nil
}

// panicked is api.Env.OnPanic.
func (o *outlet) panicked(value any, stack []byte) {
	o.d.end(&runloop.Crash{Reason: value, Stack: stack})
}

// most is how many records o takes at once.
func (o *outlet) most() int {
	batch := o.Batch
	if sized, ok := o.sink.(api.Sized); ok {
		batch = sized.Most(batch)
	}
	return o.isolation.most(max(o.shrink.most(batch), o.lookahead))
}

// before makes o ready to deliver l. The lengths of files move together with
// the checkpoints of the sources, and only where the sinks of a memory channel have
// done everything up to one place: so no commit is of two epochs, and nothing
// follows in a file upon what a channel has forgotten.
func (o *outlet) before(l *channel.Lease) error {
	stale := o.life != l.Life && (o.pending.records > 0 || o.out.Load() > 0)
	o.life = l.Life
	switch {
	case !o.exact:
	case o.failure() != nil:
		return o.failure()
	case stale:
		return channel.ErrStale
	case o.pending.records > 0 && o.pending.epoch != l.Epoch:
		o.commits <- o.cut() // commitAll always goes on taking
	}
	return nil
}

// dueAt is when what is pending should be committed, if ever.
func (o *outlet) dueAt() (at time.Time, ever bool) {
	switch {
	case o.pending.records == 0:
		return at, false
	case o.planner != nil:
		at = o.planner.CommitAt()
		return at, !at.IsZero()
	}
	return o.pending.since.Add(o.every), true
}

// isDue says that a planner wants its commit now.
func (o *outlet) isDue() bool {
	at, ever := o.dueAt()
	return ever && !at.After(time.Now())
}

// hand gives what is delivered to the committing goroutine when it is time. It
// waits only when too much is not committed.
func (o *outlet) hand() {
	if o.planner != nil {
		if o.isDue() {
			o.commits <- o.cut()
		}
		return
	}
	p := &o.pending
	bounded, ok := o.sink.(api.Bounded)
	if p.bytes >= commitBytesMax || len(p.leases) >= commitLeasesMax || ok && bounded.Full() {
		o.commits <- o.cut()
		return
	}
	if p.bytes >= commitBytes || time.Since(p.since) >= o.every {
		o.tryHand()
	}
}

// tryHand hands over unless the committing goroutine has enough to do.
func (o *outlet) tryHand() {
	if o.planner != nil {
		o.hand()
	} else if len(o.commits) == 0 { // this goroutine alone fills it
		o.commits <- o.cut()
	}
}

// cut takes what is delivered, with the sink's part in it.
func (o *outlet) cut() uncommitted {
	p := o.pending
	p.position = o.taker.position()
	p.landed = o.topic.landedChanges()
	if durable, ok := o.sink.(api.Durable); ok {
		p.part = durable.Pending()
	}
	o.pending = uncommitted{}
	return p
}

// lease takes the sink's next batch, if there is one, and shows it to the taps.
func (o *outlet) lease() (*channel.Lease, error) {
	l, err := o.takeDue()
	if l != nil {
		o.Channel.TapOut().OfferViews(l.Views)
		o.Tap.OfferViews(l.Views)
	}
	return l, err
}
