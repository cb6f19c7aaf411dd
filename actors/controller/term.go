package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence/record"
)

// term is the time during which this node leads the log with one epoch, and
// decides. It decides on the metadata with all that earlier leaders have
// committed and all that it has committed itself, and appends with its epoch:
// the log takes nothing of a leader that is not one any more, so nobody can
// have decided otherwise meanwhile.
type term struct {
	epoch int32
	// from is how far the log must be read before the first decision, -1 while
	// that is not known.
	from    record.Offset
	machine *machine // nil until then
	flight  *group
	// cut is how many parts of a snapshot are on their way.
	cut     int
	cutFrom record.Offset
	cutErr  error

	watch    *liveness
	schedule *schedule
	disks    measurement
}

// group are the requests that one batch answers.
type group struct {
	asked   []asked
	results [][]Result
	end     record.Offset // behind the batch, once it is safe; 0 before
}

// lead begins a term. What an earlier life of the actor has appended with the
// same epoch may still be on its way: a batch behind it tells when it has
// arrived.
func (a *Actor) lead(epoch int32) {
	a.term = &term{epoch: epoch, from: -1, watch: newLiveness(time.Now()), schedule: newSchedule()}
	if a.life > 1 {
		a.barrier()
		return
	}
	_, a.term.from = a.env.Metadata.Bounds()
	a.settle()
}

// barrier has the log be read up to where it is when all that was handed to it
// before has arrived, or never will.
func (a *Actor) barrier() {
	t := a.term
	t.machine, t.from = nil, -1
	batch, err := encode([]change{{}}, time.Now().UnixMilli())
	if err != nil {
		panic(err)
	}
	a.append(batch, nil)
}

// append hands a batch to the log, for as long as this term lasts.
func (a *Actor) append(batch []byte, g *group) {
	t, tell, life := a.term, a.tell, a.life
	count := record.Offset(record.Batch(batch).Count())
	a.env.Metadata.Append(t.epoch, batch, func(base record.Offset, err error) {
		tell(committed{life, t, g, base, base + count, err})
	})
}

// resign ends the term, if there is one. What was staged is dropped, and who
// waits asks the next leader; what is on its way is answered when that has
// arrived.
func (a *Actor) resign() {
	if a.term == nil {
		return
	}
	a.env.Log.Info("no longer the active controller", "epoch", a.term.epoch)
	a.term, a.wish = nil, nil
	for _, q := range a.waiting {
		a.refuse(q, ErrNotController)
	}
	a.waiting = nil
}

// settle goes on where the log had to be read first.
func (a *Actor) settle() {
	t := a.term
	if t == nil || a.image == nil {
		return
	}
	if t.machine == nil && t.from >= 0 && a.image.Epoch >= t.from {
		a.env.Log.Info("became the active controller", "epoch", t.epoch, "metadata", a.image.Epoch)
		t.machine = newMachine(a.env.Settings, a.image)
	}
	if g := t.flight; g != nil && g.end > 0 && a.image.Epoch >= g.end {
		t.flight = nil
		t.machine.reset(a.image)
		a.conclude(g)
	}
	if t.machine != nil && t.flight == nil && t.cut == 0 {
		t.machine.reset(a.image)
		a.snapshot()
	}
	a.next()
}

// ready says whether a decision can be made now.
func (t *term) ready() bool {
	return t != nil && t.machine != nil && t.flight == nil && t.cut == 0
}

// next decides on all that waits and hands it to the log, unless a batch is on
// its way already.
func (a *Actor) next() {
	if !a.term.ready() || len(a.waiting) == 0 {
		return
	}
	g := &group{asked: a.waiting}
	a.waiting = nil
	in := a.input()
	for _, q := range g.asked {
		a.hear(q.request)
		in.silent, in.usage = q.silent, q.usage
		g.results = append(g.results, a.term.machine.decide(q.request, in))
	}
	a.commit(g)
}

// hear takes note of a node that has come: before its first heartbeat nothing
// else says that it is there. One with another directory than is known says
// nothing of the node that has that one, whose lease may be running.
func (a *Actor) hear(request any) {
	var r RegisterBroker
	switch q := request.(type) {
	case RegisterBroker:
		r = q
	case Join:
		r = RegisterBroker(q)
	default:
		return
	}
	b := r.Broker
	if s := a.term.watch.node(b.Node); r.Release < s.release {
		s.release = r.Release // only a heartbeat raises it: this request may be that of an ended process
	}
	was, known := a.term.machine.now().Broker(b.Node)
	if !known || b.Store == "" || was.Store == "" || b.Store == was.Store {
		a.term.watch.heard(b.Node, b.Sequence, time.Now())
	}
}

// commit hands what is staged to the log.
func (a *Actor) commit(g *group) {
	staged, _ := a.term.machine.take()
	if len(staged) == 0 {
		a.vouch(g)
		return
	}
	batch, err := encode(staged, time.Now().UnixMilli())
	if err != nil {
		a.term.machine.drop()
		a.fail(g, err)
		return
	}
	a.term.flight = g
	a.append(batch, g)
}

// vouch has a majority confirm answers for which nothing is written: "it is so already"
// must not be said by a leader that was replaced and does not know it.
func (a *Actor) vouch(g *group) {
	if len(g.asked) == 0 {
		return
	}
	t, tell := a.term, a.tell
	a.env.Metadata.Confirm(func(err error) { tell(vouched{t, g, err}) })
}

func (a *Actor) vouched(m vouched) {
	if a.look(); m.err != nil || m.term != a.term {
		a.fail(m.group, ErrNotController)
		return
	}
	a.conclude(m.group)
}

// committed goes on when a batch is in the log, or is not.
func (a *Actor) committed(m committed) {
	current := m.life == a.life && m.term == a.term
	switch {
	case m.life != a.life:
	case m.group == nil && !current:
	case m.group == nil && m.term.machine == nil:
		a.arrived(m)
	case m.group == nil:
		a.snapshotted(m)
	case m.err != nil:
		a.lost(m, current)
	case !current:
		m.group.end = m.end
		a.conclude(m.group)
	default:
		m.group.end = m.end
		a.look()
		a.settle()
	}
}

// arrived goes on when all that was handed to the log before has arrived.
func (a *Actor) arrived(m committed) {
	if m.err != nil {
		a.env.Log.Warn("cannot confirm pending metadata writes; retrying", "err", m.err)
		a.later(m.term)
		return
	}
	m.term.from = m.end
	a.look()
	a.settle()
}

// later tries a barrier again.
func (a *Actor) later(t *term) {
	a.incarnation.After(retryAfter, retry{t})
}

func (a *Actor) retry(m retry) {
	if m.term != nil && m.term == a.term {
		a.barrier()
		return
	}
	a.failed = false
	a.read()
}

// lost answers a group that is not in the log, or of which nobody knows.
func (a *Actor) lost(m committed, current bool) {
	a.fail(m.group, m.err)
	if !current {
		return
	}
	m.term.flight = nil
	switch {
	case errors.Is(m.err, ErrOutcomeUnknown):
		a.barrier()
	default:
		m.term.machine.drop()
	}
	a.look() // it may lead no more
	a.next()
}

// conclude answers all requests of a group.
func (a *Actor) conclude(g *group) {
	image := a.shared.image.Load()
	for n, q := range g.asked {
		switch q.request.(type) {
		case MoveReplicas, ReplicasSettled:
			keepTopicsOnce(g.results[n])
		}
		for i := range g.results[n] {
			// As it was decided it did not know its place in the log yet.
			if r := &g.results[n][i]; r.Topic != nil && g.end > 0 {
				if t, ok := image.TopicByID(r.Topic.ID); ok && len(t.Partitions) == len(r.Topic.Partitions) {
					r.Topic = t
				}
			}
		}
		a.answer(q, Changed{Results: g.results[n], Epoch: max(g.end, a.epoch())})
	}
}

// keepTopicsOnce leaves each topic in its last result only. With the whole topic for each
// of its partitions, an answer to another node would grow with their square.
func keepTopicsOnce(results []Result) {
	seen := map[TopicID]bool{}
	for n, r := range slices.Backward(results) {
		if r.Topic != nil {
			if seen[r.Topic.ID] {
				results[n].Topic = nil
			}
			seen[r.Topic.ID] = true
		}
	}
}

// epoch is how far this node has read the log.
func (a *Actor) epoch() record.Offset {
	if a.image == nil {
		return 0
	}
	return a.image.Epoch
}

// fail answers all requests of a group that nothing was changed, or that this is
// not known.
func (a *Actor) fail(g *group, err error) {
	for _, q := range g.asked {
		a.refuse(q, err)
	}
}

// snapshotFrom is the bytes behind a snapshot from which the next one is worth
// its while, unless the snapshot itself is larger.
const snapshotFrom = 1 << 20

// snapshot writes all that the metadata amounts to, so that the log before it
// can go and a start reads little. Nothing else is decided meanwhile: its parts
// stand in the log one behind the other.
func (a *Actor) snapshot() {
	t := a.term
	if _, end := a.env.Metadata.Bounds(); a.since < max(snapshotFrom, 2*a.size) || a.image.Epoch < end {
		return
	}
	batches, err := a.image.snapshot(time.Now().UnixMilli())
	if err != nil {
		a.env.Log.Error("cannot compact the metadata log", "err", err)
		a.since = 0
		return
	}
	a.since, t.cut, t.cutFrom, t.cutErr = 0, len(batches), -1, nil
	for _, b := range batches {
		a.append(b, nil)
	}
}

// snapshotted counts the parts of a snapshot; with the last one the log before
// it goes.
func (a *Actor) snapshotted(m committed) {
	t := m.term
	if m.err != nil {
		t.cutErr = m.err
	} else if t.cutFrom < 0 || m.base < t.cutFrom {
		t.cutFrom = m.base
	}
	if t.cut--; t.cut > 0 {
		return
	}
	if t.cutErr != nil {
		a.env.Log.Warn("cannot compact the metadata log", "err", t.cutErr)
	} else {
		a.env.Metadata.DeleteBefore(t.cutFrom)
	}
	a.look()
	a.next()
}

// step does what time and the state of nodes ask for, without being told to.
func (a *Actor) step() {
	if !a.term.ready() || a.image.ClusterID == "" {
		return
	}
	m, now := a.term.machine, time.Now()
	a.term.watch.step(m, a.env.Node, a.peers, now)
	m.raiseVersion(a.term.watch.lowestRelease(m.now(), a.env.Node))
	voters, _ := a.env.Metadata.Members()
	a.term.schedule.step(m, now, a.input(), voters)
	if err := a.term.schedule.warning(now); err != nil {
		a.env.Log.Warn("new replicas wait for disk space", "err", err)
	}
	if len(m.staged) > 0 {
		a.commit(&group{})
	}
	a.members(now)
}

// wish is for the members of the log.
type wish struct{ voters, learners []int32 }

// members keeps enough voters for the metadata on nodes that are there to stay,
// and has everybody else follow. A wish that cannot be carried out, as a node died
// before it could vote, gives way to the next one.
func (a *Actor) members(now time.Time) {
	if a.image == nil || a.term == nil {
		return
	}
	voters, learners := a.env.Metadata.Members()
	v, l, changes := a.term.schedule.members(a.image, a.env.Node, voters, learners, now, a.env.Settings.lostAfter())
	if a.wish != nil {
		changes = !sameSet(v, a.wish.voters) || !sameSet(l, a.wish.learners)
	}
	if !changes {
		return
	}
	w := &wish{v, l}
	a.wish = w
	a.env.Log.Info("changing the metadata quorum", "voters", brokerid.Map(v, brokerid.Of), "learners", brokerid.Map(l, brokerid.Of))
	tell := a.tell
	a.env.Metadata.SetMembers(v, l, func(err error) { tell(membered{w, err}) })
}

func (a *Actor) membered(m membered) {
	if m.wish != a.wish {
		return
	}
	if m.err != nil {
		a.env.Log.Warn("cannot change the metadata quorum", "err", m.err)
	}
	a.wish = nil
}
