package group

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Actor is one coordinator. It knows nothing that is not in its partition.
//
// It coordinates while this node leads that partition, and only then: with each
// leadership it reads the log anew, up to all that was there when it began, and
// with its end it forgets everything.
type Actor struct {
	*coordinator
	incarnation *supervise.Incarnation
	loading     *supervise.Work

	life  int    // a new one with each start of the actor and each reading of the log
	epoch int32  // of the leadership that it coordinates under; -1: of none
	state *State // nil while the log is read
	world World

	// applied is the first offset of the log that state does not know.
	applied record.Offset
	// batches that were handed to the log, and that came back.
	handed, back uint64
	txnBatches   int  // of transactions, handed and not back
	lost         bool // a batch was refused that state takes for written
	waiting      []waiting
	early        []*Request // came while the log is read
	watcher      *partition.Watcher
	timer        *supervise.Timer
	timerAt      int64
	meter        *membudget.Meter // of state
}

// waiting are answers that go out when everything handed to the log before
// them is committed.
type waiting struct {
	after   uint64 // the number of the last batch before them
	answers []Answer
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch ctx.Message().(type) {
	case *actor.Started:
		a.self.Store(ctx.Self())
		a.incarnation = supervise.IncarnationOf(ctx)
		a.loading = a.incarnation.Work("loading the groups")
		a.start()
		a.work()
	case Arrived:
		a.work()
	case *actor.Restarting:
		a.rest()
	case *actor.Stopping:
		a.rest()
		a.stop()
	}
}

// What the inbox holds besides requests.
type (
	// loaded is a state as the log tells it, read up to offset.
	loaded struct {
		life   int
		state  *State
		world  World
		offset record.Offset
	}
	// loadFailed is why an attempt to read the log has failed.
	loadFailed struct {
		life int
		err  error
	}
	// appended is what became of a batch.
	appended struct {
		life  int
		batch *batch
		partition.Appended
	}
	// moved says that the log has moved, due that a timer is, late that the log
	// takes long to read.
	moved struct{}
	due   struct{ life int }
	late  struct{ life int }
	// resized says that the state is to be measured.
	resized struct{}
)

// batch is one that was handed to the log.
type batch struct {
	number  uint64
	records []Record
	txn     *Txn
	answers []Answer // of a transaction: they depend on this batch alone
}

func (a *Actor) start() {
	c := a.coordinator
	a.meter = membudget.NewMeter(a.Memory, func() int64 { return a.state.bytes() }, func() { c.put(resized{}) })
	a.epoch = -1
	a.refuseOpen(kerr.CoordinatorNotAvailable.Code) // of the life before
	a.begin()
	a.watcher = &partition.Watcher{Wake: func() { c.put(moved{}) }}
	a.Log.Watch(a.watcher)
	a.follow()
}

// begin begins a new life: what the one before has on its way does not count any
// more.
func (a *Actor) begin() {
	a.lives++
	a.life = a.lives
	a.meter.Release()
	a.state, a.lost, a.waiting, a.early, a.handed, a.back = nil, false, nil, nil, 0, 0
	a.unready.Store(nil)
	a.txnBatches = 0
	a.timer.Stop()
	a.loading.Done()
	a.timerAt = 0
}

// follow makes the coordinator follow the leadership of its log.
func (a *Actor) follow() {
	leading, epoch := a.Log.Leading(), a.Log.LeaderEpoch()
	switch {
	case !leading && a.epoch >= 0:
		a.epoch = -1
		a.refuseOpen(kerr.NotCoordinator.Code)
		a.begin()
	case leading && epoch != a.epoch:
		if a.epoch >= 0 {
			a.refuseOpen(kerr.NotCoordinator.Code)
		} // else who asks has come to the right place just now
		a.epoch = epoch
		a.begin()
		a.load()
	}
}

// load reads the log in a goroutine of its own.
func (a *Actor) load() {
	a.loading.Begin()
	life, epoch, c := a.life, a.epoch, a.coordinator
	ctx := a.incarnation.Context()
	task.Go(c.Tree.Owner(c.self.Load().Id), func() { c.put(c.read(ctx, life, epoch)) })
}

// rest lets go of what belongs to this life.
func (a *Actor) rest() {
	a.meter.Release()
	a.Log.Unwatch(a.watcher)
}

// stop refuses everybody: this node coordinates these groups no longer.
func (a *Actor) stop() {
	for _, item := range a.inbox.Close() {
		if r, ok := item.(*Request); ok {
			a.open[r] = true
		}
	}
	a.refuseOpen(kerr.NotCoordinator.Code)
}

func (a *Actor) refuseOpen(code int16) {
	for r := range a.open {
		a.reply(Answer{r, refuse(r.Body, code)})
	}
}

func (a *Actor) reply(answer Answer) {
	if a.open[answer.Request] {
		delete(a.open, answer.Request)
		answer.Request.Done(answer.Response)
	}
}

// work deals with everything in the inbox.
func (a *Actor) work() {
	items := a.inbox.Take(nil)
	for _, item := range items { // so that a panic forgets none of them
		if r, ok := item.(*Request); ok {
			a.open[r] = true
		}
	}
	for _, item := range items {
		switch item := item.(type) {
		case *Request:
			if a.open[item] { // else it was refused meanwhile
				a.request(item)
			}
		case summarize:
			item <- a.summaries()
		case []GapSkip:
			a.skipGaps(item)
		case appended:
			a.appended(item)
		case loaded:
			a.loaded(item)
		case loadFailed:
			if item.life == a.life {
				a.loading.Attempted(item.err)
			}
		case moved:
			a.follow()
			a.catchUp()
		case due:
			if item.life == a.life {
				a.timerAt = 0
			}
		case resized:
			if a.state != nil {
				a.meter.Measure()
			}
		case late:
			if item.life == a.life {
				a.refuseEarly()
			}
		}
	}
	a.passTime()
}

func (a *Actor) request(r *Request) {
	if a.epoch < 0 {
		a.follow() // it may lead by now
	}
	switch {
	case a.epoch < 0:
		a.reply(Answer{r, refuse(r.Body, kerr.NotCoordinator.Code)})
		return
	case a.state == nil:
		a.hold(r)
		return
	case a.lost:
		a.reply(Answer{r, refuse(r.Body, kerr.CoordinatorLoadInProgress.Code)})
		return
	}
	a.observeWorld()
	if _, fetch := r.Body.(*kmsg.OffsetFetchRequest); fetch {
		a.catchUp() // a marker that is committed counts
	}
	need := a.state.growthOf(r)
	if !a.admit(r, need) {
		return
	}
	a.step(r)
	if g := a.state.group(need.group); need.assigns && g != nil {
		a.meter.Charge(int64(g.bytes()))
	}
}

func (a *Actor) observeWorld() {
	if w := a.World(); w != a.world {
		a.world = w
		a.step(w)
	}
}

// earlyMax is how long a request waits for the log to be read.
const earlyMax = time.Second

// hold keeps a request until the log is read, which mostly takes a moment. Many
// clients take COORDINATOR_LOAD_IN_PROGRESS for a failure.
func (a *Actor) hold(r *Request) {
	a.early = append(a.early, r)
	if len(a.early) == 1 {
		life, c := a.life, a.coordinator
		a.incarnation.AfterFunc(earlyMax, func() { c.put(late{life}) })
	}
}

// refuseEarly tells who has waited for the log to ask again.
func (a *Actor) refuseEarly() {
	for _, r := range a.early {
		a.reply(Answer{r, refuse(r.Body, kerr.CoordinatorLoadInProgress.Code)})
	}
	a.early = nil
}

// now is the time of the state, which is told how far the wall time is ahead.
func (a *Actor) now() (now int64) {
	now, a.state.ahead = a.clock.Read()
	return now
}

// step gives the state an input and carries out what follows.
func (a *Actor) step(in any) {
	out := a.state.Step(a.now(), in)
	if _, tick := in.(Tick); tick || len(out.Records) > 0 {
		a.meter.Changed()
	}
	if out.Txn != nil {
		a.append(&batch{records: out.Records, txn: out.Txn, answers: out.Answers})
		return
	}
	for _, part := range parts(out.Records) {
		a.append(&batch{records: part})
	}
	if a.handed == a.back {
		for _, answer := range out.Answers {
			a.reply(answer)
		}
	} else if len(out.Answers) > 0 {
		a.waiting = append(a.waiting, waiting{a.handed, out.Answers})
	}
}

// partMax is how many bytes of records go into one batch.
const partMax = 256 << 10

// parts cuts records into runs of about partMax bytes.
func parts(records []Record) [][]Record {
	var list [][]Record
	for len(records) > 0 {
		n, size := 0, 0
		for n < len(records) && (n == 0 || size+len(records[n].Key)+len(records[n].Value) <= partMax) {
			size += len(records[n].Key) + len(records[n].Value)
			n++
		}
		list, records = append(list, records[:n]), records[n:]
	}
	return list
}

func (a *Actor) append(b *batch) {
	build := record.Builder{At: a.state.wall()}
	var guard partitionlog.Guard
	if b.txn != nil {
		build.Transactional, build.Producer, build.Epoch, guard = true, b.txn.Producer, b.txn.Epoch, b.txn.Guard
		a.txnBatches++
	}
	for _, r := range b.records {
		build.Add(r.Key, r.Value)
	}
	a.handed++
	b.number = a.handed
	life, c := a.life, a.coordinator
	a.Log.Append(partition.Append{
		Batch: build.Batch(), Origin: partition.Coordinator, LeaderEpoch: a.epoch, MarkerCoordinatorEpoch: -1, Guard: guard,
		Done: func(result partition.Appended) { c.put(appended{life, b, result}) },
	})
}

// appended goes on with what waited for a batch. Batches come back in the order
// of the log, so what lies between the last one and this is of others. One that is
// refused comes back at once, and says nothing of those before it.
func (a *Actor) appended(m appended) {
	if m.life != a.life {
		return
	}
	a.back++
	if m.batch.txn != nil {
		a.txnBatches--
	}
	switch {
	case m.Err == nil && !a.lost:
		a.readTo(m.Base)
		a.applied = m.Base + record.Offset(len(m.batch.records))
		if m.batch.txn != nil {
			a.takeOver(m.batch)
		}
	case m.batch.txn != nil:
		for _, answer := range m.batch.answers {
			a.reply(Answer{answer.Request, refuse(answer.Request.Body, refusedCode(m.Err))})
		}
	case !a.lost:
		a.Logger.Warn("group coordinator failed to write; reloading its state from the log", "partition", a.Log.ID(), "err", m.Err)
		a.lost = true
		a.refuseWaiting(refusedCode(m.Err))
	}
	switch whole := a.handed == a.back; {
	case a.lost && whole:
		a.again()
	case a.lost:
	case whole:
		a.release(a.handed)
	case m.Err == nil:
		a.release(m.batch.number)
	}
}

// takeOver takes over the offsets of a transaction, now that they are written.
func (a *Actor) takeOver(b *batch) {
	for _, r := range b.records {
		if err := a.state.Replay(r.Key, r.Value, b.txn.Producer); err != nil {
			panic(fmt.Errorf("replay new records of %s: %w", a.Log.ID(), err))
		}
	}
	for _, answer := range b.answers {
		a.reply(answer)
	}
}

// refusedCode is what a client is told of a batch that the log refused.
func refusedCode(err error) int16 {
	switch {
	case errors.Is(err, partition.ErrFenced):
		return kerr.InvalidProducerEpoch.Code
	case errors.Is(err, partition.ErrTxnState):
		return kerr.InvalidTxnState.Code
	case errors.Is(err, partition.ErrTooLarge):
		return kerr.InvalidCommitOffsetSize.Code
	case errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrFencedLeaderEpoch), errors.Is(err, partition.ErrUnknownLeaderEpoch):
		return kerr.NotCoordinator.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

func (a *Actor) refuseWaiting(code int16) {
	for _, w := range a.waiting {
		for _, answer := range w.answers {
			a.reply(Answer{answer.Request, refuse(answer.Request.Body, code)})
		}
	}
	a.waiting = nil
}

// release sends the answers that wait for no batch behind number.
func (a *Actor) release(number uint64) {
	n := 0
	for n < len(a.waiting) && a.waiting[n].after <= number {
		for _, answer := range a.waiting[n].answers {
			a.reply(answer)
		}
		n++
	}
	a.waiting = a.waiting[n:]
}

// again reads the log anew: it does not hold what the state takes for written.
func (a *Actor) again() {
	a.refuseOpen(kerr.CoordinatorNotAvailable.Code)
	a.begin()
	if a.Log.Leading() && a.Log.LeaderEpoch() == a.epoch {
		a.load()
		return
	}
	a.epoch = -1
	a.follow()
}

func (a *Actor) loaded(m loaded) {
	if m.life != a.life {
		return
	}
	a.loading.Done()
	a.state, a.world, a.applied = m.state, m.world, m.offset
	a.unready.Store(&a.state.unready)
	a.state.Loaded(a.now())
	a.meter.Measure()
	a.step(a.world)
	a.catchUp()
	early := a.early
	a.early = nil
	for _, r := range early {
		a.request(r)
	}
}

// catchUp takes over what others have written to the log. While batches of our
// own are on their way it cannot be told whose a gap is; they will.
func (a *Actor) catchUp() {
	if a.state != nil && !a.lost && a.handed == a.back {
		a.readTo(a.Log.HighWatermark())
	}
}

// readTo takes over the batches of others up to an offset: the markers of
// transactions, and what a life before had on its way. They are few and were
// written just now, so the actor reads them itself.
func (a *Actor) readTo(to record.Offset) {
	for a.applied < to {
		next, err := replay(a.state, a.Log, a.applied, to, a.Logger)
		if err != nil || next == a.applied {
			panic(fmt.Errorf("read %s at %d: %w", a.Log.ID(), a.applied, err))
		}
		a.applied = next
		a.meter.Changed()
	}
}

// passTime has everything happen that is due, and sets the timer for the rest.
func (a *Actor) passTime() {
	if a.state == nil || a.lost {
		return
	}
	at, wanted := a.state.Next()
	for wanted && at <= a.now() {
		a.step(Tick{})
		at, wanted = a.state.Next()
	}
	if !wanted || a.timerAt != 0 && a.timerAt <= at {
		return
	}
	a.timer.Stop()
	a.timerAt = at
	life, c := a.life, a.coordinator
	a.timer = a.incarnation.AfterFunc(a.clock.Until(at), func() { c.put(due{life}) })
}

// freshID is 128 random bits.
func freshID() string { return rand.Text() }
