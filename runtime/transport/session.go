package transport

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/transport/internal/paths"
)

// beats says hello several times a second, and looks for nodes that say it no
// more.
func (t *Transport) beats() {
	tick := time.NewTicker(look)
	defer tick.Stop()
	looked := time.Now()
	var greeted time.Time
	for n := 0; ; {
		now := time.Now()
		if stood := now.Sub(looked); stood > silence/2 {
			t.forgive(stood)
		}
		looked = now
		due := now.Sub(greeted) >= beat
		if due {
			t.learn()
		}
		t.beat(due)
		if due {
			greeted = now
			if n++; n%25 == 0 {
				t.renew()
			}
		}
		select {
		case <-t.done:
			return
		case <-tick.C:
		case <-t.soon:
			time.Sleep(hurry - time.Since(greeted))
			greeted = time.Time{}
		}
	}
}

func (t *Transport) beat(greet bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire()
	t.router.step()
	if greet {
		t.greet(false)
	}
}

// learn asks for the cluster's id, without a lock: who is asked may have its
// own.
func (t *Transport) learn() {
	id := t.o.Cluster()
	t.clusterID.Store(&id)
	t.cluster.Store(hashOf(id))
}

// forgive gives the others time to be heard when this node itself stood still,
// as after SIGSTOP: their silence was its own.
func (t *Transport) forgive(stood time.Duration) {
	t.log.Warn("this process was paused or starved of CPU; extending peer timeouts", "for", stood.Round(time.Millisecond))
	t.router.table.Excuse(paths.All, t.router.now())
	for _, p := range *t.peers.Load() {
		if last := p.last.Load(); last != 0 {
			p.last.CompareAndSwap(last, max(last, t.now()-int64(silence-2*beat)))
		}
	}
}

// expire ends the sessions with nodes that are not heard; under mu.
func (t *Transport) expire() {
	for _, p := range *t.peers.Load() {
		if last := p.last.Load(); last != 0 && t.now()-last >= int64(silence) {
			t.lose(p, "no heartbeat for 1s")
		}
	}
}

// hasten wants a hello before its time.
func (t *Transport) hasten() { task.Notify(t.soon) }

// greet says hello to all, and probes the lanes of which the other side has
// not said that they are open, or read to the end; under mu.
func (t *Transport) greet(leaving bool) {
	if t.closed || t.listening() {
		return
	}
	g := greeting{name: t.o.Name, cluster: *t.clusterID.Load(), leaving: leaving, release: release.Current, store: t.o.Store}
	for _, p := range *t.peers.Load() {
		if p.last.Load() != 0 {
			g.hears = append(g.hears, heard{p.node, p.incarnation, p.session, p.theirs.Load(), uint8(p.open.Load())})
		}
	}
	links, pings := t.router.table.Beat(t.router.now())
	g.hears = appendLinks(g.hears, links)
	g.hears = slices.AppendSeq(g.hears, maps.Values(t.outcasts))
	t.greeted++
	r := trailer{cluster: t.cluster.Load(), incarnation: t.o.Incarnation, position: t.greeted, from: t.o.Node, kind: hello}
	said := g.append(nil)
	t.router.broadcast(r.append(append(said, t.code(r, said)...)))
	t.router.ping(pings)
	for _, p := range *t.peers.Load() {
		if p.theirs.Load() == 0 || leaving {
			continue
		}
		for l := range Lane(lanes) {
			o := &p.out[l]
			o.mu.Lock()
			idle := o.sent == o.read.Load()
			o.mu.Unlock()
			if l == Bulk {
				t.checkDirect(p, idle)
			}
			if !p.up.Load() || !idle {
				t.probe(p, l)
			}
		}
	}
}

// hello takes a hello.
func (t *Transport) hello(r trailer, b []byte) {
	g, err := readGreeting(b)
	if err != nil {
		t.refuse(Malformed, r.from, "err", err)
		return
	}
	if !t.proven(r, g) {
		return
	}
	if own := *t.clusterID.Load(); own != "" && g.cluster != "" && own != g.cluster {
		t.foreigners.heard(r.from, g)
		t.refuse(OtherCluster, r.from, "name", g.name, "peer_cluster", g.cluster, "cluster", own)
		return
	}
	if r.from == t.o.Node {
		t.twin(r, g)
		return
	}
	if err := checkRelease(g); err != nil {
		t.refuse(WrongRelease, r.from, "name", g.name, "err", fmt.Errorf("node %s cannot be in this cluster: %w", g.name, err))
		return
	}
	givenUp := t.o.GivenUp != nil && t.o.GivenUp(r.from, g.store)
	superseded := t.o.Registered != nil && r.incarnation < t.o.Registered(r.from)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.expelled(r, g) {
		return
	}
	if givenUp {
		t.outcasts[r.from] = heard{node: r.from, incarnation: r.incarnation, lanes: outcast}
		t.refuse(GivenUp, r.from, "name", g.name, "err", "the peer's data directory was declared lost by cluster recover; it needs an empty one to rejoin")
		return
	}
	p := (*t.peers.Load())[r.from]
	if superseded {
		t.outcasts[r.from] = heard{node: r.from, incarnation: r.incarnation, lanes: replaced}
		t.refuse(OldIncarnation, r.from, "name", g.name, "incarnation", r.incarnation, "err", "a newer process has registered as this node")
		if p != nil && p.incarnation == r.incarnation && p.last.Load() != 0 {
			t.lose(p, "peer was replaced")
		}
		return
	}
	delete(t.outcasts, r.from)
	if g.cluster != "" && !slices.Contains(t.founded, r.from) {
		t.founded = append(t.founded, r.from)
	}
	switch {
	case p == nil:
		p = t.meet(r.from, r.incarnation, g.name, g.store, g.release.OrPrevious())
	case r.incarnation < p.incarnation && p.last.Load() != 0:
		t.refuse(OldIncarnation, r.from, "name", g.name, "incarnation", r.incarnation, "newer", p.incarnation)
		return
	case r.incarnation > p.incarnation && p.last.Load() != 0:
		if t.now()-p.last.Load() < int64(beat) { // otherwise it has just crashed, and this is its restart
			t.refuse(SameNumber, r.from, "name", g.name, "err", "node "+p.name+" is already running with this id")
		}
		return
	case r.incarnation != p.incarnation:
		t.lose(p, "peer restarted")
		p = t.meet(r.from, r.incarnation, g.name, g.store, g.release.OrPrevious())
	case r.position <= p.hello:
		return // overtaken, or twice
	}
	p.hello = r.position
	if g.leaving {
		p.leaving = true
		t.lose(p, "peer is shutting down")
		return
	}
	if !t.router.hear(r, g) {
		return
	}
	p.relayed = t.router.hop(p.node) != p.node
	if p.last.Swap(t.now()) == 0 {
		t.hasten()
	}
	for _, h := range g.hears {
		if h.node == t.o.Node && h.incarnation == t.o.Incarnation {
			t.agree(p, h)
			return
		}
	}
	if p.up.Load() {
		t.lose(p, "peer receives no heartbeats from this node")
	}
}

// agree compares what a peer knows of this node with what this node knows of
// it; under mu.
func (t *Transport) agree(p *peer, h heard) {
	theirs := p.theirs.Load()
	if h.session < theirs {
		return // overtaken
	}
	if h.session > theirs {
		if p.up.Load() { // they ended the session
			t.lose(p, "peer ended the session")
			if p = (*t.peers.Load())[p.node]; p == nil {
				return
			}
			p.last.Store(t.now())
		}
		p.theirs.Store(h.session)
		t.hasten()
	}
	known := h.echo == p.session
	if known != p.known {
		p.known = known
		t.hasten()
	}
	if known && h.lanes == lanesOpen && p.open.Load() == lanesOpen && !p.up.Load() {
		p.up.Store(true)
		t.log.Info("peer connected", "peer", brokerid.Of(p.node), "name", p.name, "incarnation", p.incarnation)
		t.forgetDeparture(p.node)
		t.tell(p.peer(true))
		t.hasten()
	}
}

// meet begins a session with a node; under mu.
func (t *Transport) meet(node int32, incarnation uint64, name, store string, runs release.Number) *peer {
	p := &peer{
		node: node, name: name, store: store, release: runs, incarnation: incarnation, session: t.session.Add(1), address: address(node), tally: t.tallyOf(node),
		watched: map[pair]*actor.PID{}, watches: map[pair]*actor.PID{}, asked: map[string]int{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	peers := maps.Clone(*t.peers.Load())
	peers[node] = p
	t.peers.Store(&peers)
	return p
}

// lose ends the session with a node, and begins the next one; under mu.
func (t *Transport) lose(p *peer, why string) {
	t.meet(p.node, p.incarnation, p.name, p.store, p.release).hello = p.hello
	up := p.up.Swap(false)
	p.cancel()
	p.last.Store(0)
	t.hasRoom(p) // for the next session
	t.bury(p)
	if up {
		level := slog.LevelWarn
		if t.closed { // the peer is fine
			level = slog.LevelDebug
		}
		t.log.Log(context.Background(), level, "peer disconnected", "peer", brokerid.Of(p.node), "name", p.name, "incarnation", p.incarnation, "why", why)
		t.noteDeparture(p)
		t.tell(p.peer(false))
	}
}

// arrive takes a frame.
func (t *Transport) arrive(lane Lane, data []byte) {
	defer task.Recover(t.crashed) // this is a goroutine of the NATS client
	r, payload, err := split(data)
	if err != nil {
		t.strange(err)
		return
	}
	if r.from == t.o.Node && r.incarnation == t.o.Incarnation {
		return // a hello of its own
	}
	switch r.kind {
	case outOfBand:
		t.outOfBand.accept(r, payload)
		return
	case hello:
		t.outOfBand.observe(r, payload)
	}
	if t.o.Fault == nil {
		t.accept(lane, r, payload)
		return
	}
	fate := t.o.Fault(Frame{r.from, t.o.Node, lane, len(data)})
	fate.apply(&t.delayed[lane], payload, func(b []byte) {
		defer task.Recover(t.crashed)
		t.accept(lane, r, b)
	})
}

// accept takes a frame that has come through.
func (t *Transport) accept(lane Lane, r trailer, payload []byte) {
	t.in[lane].Lock()
	defer t.in[lane].Unlock()
	t.router.busySince[lane].Store(t.now())
	defer t.router.busySince[lane].Store(0)
	t.dispatch(lane, r, payload)
	t.router.arrived(lane, r, len(payload))
}

// dispatch takes a frame that came directly or through a relay; under the lane's lock.
func (t *Transport) dispatch(lane Lane, r trailer, payload []byte) {
	if own := t.cluster.Load(); r.kind != hello && own != 0 && r.cluster != 0 && own != r.cluster {
		t.refuse(OtherCluster, r.from)
		return
	}
	switch r.kind {
	case hello:
		t.hello(r, payload)
		return
	case ping:
		return
	case relayed:
		t.router.relay(lane, r, payload)
		return
	case ack:
		if p := t.sender(r); p != nil && p.acknowledged(payload) {
			t.hasRoom(p)
		}
		return
	}
	p := t.sender(r)
	if p == nil {
		return
	}
	if bit := uint32(1) << lane; p.open.Load()&bit == 0 {
		p.open.Or(bit)
		t.hasten()
	}
	in := &p.in[lane]
	if in.session != r.session { // they began another one, and count anew
		in.session, in.acked, in.joint = r.session, 0, joint{}
		in.read.Store(0)
	}
	switch {
	case lane == Actors && r.kind != probe && r.position <= in.read.Load():
		p.tally.lanes[lane].torn.Add(1) // twice, or overtaken: actors are told once and in order
		return
	case r.kind == whole:
		t.take(p, lane, payload)
	case r.kind == part:
		if all, ok := in.joint.add(payload); !ok {
			p.tally.lanes[lane].torn.Add(1)
		} else if all != nil {
			t.take(p, lane, all)
		}
	}
	read := max(in.read.Load(), r.position)
	in.read.Store(read)
	overdue := lane == Bulk && t.now()-in.ackedAt > int64(stallTimeout/3) // a slow link must not look stalled
	if read-in.acked >= t.window()/acksPerWindow || r.kind == probe || overdue {
		in.acked, in.ackedAt = read, t.now()
		t.acknowledge(p)
	}
}

// sender is the peer a frame comes from, nil when it is not of this session.
func (t *Transport) sender(r trailer) *peer {
	p := (*t.peers.Load())[r.from]
	switch {
	case p == nil || r.incarnation > p.incarnation:
		t.figures.unheard.Add(1) // its hello will come
		return nil
	case r.incarnation < p.incarnation || r.to != t.o.Incarnation:
		t.refuse(OldIncarnation, r.from, "incarnation", r.incarnation, "to", r.to)
		return nil
	case r.session != p.theirs.Load() || r.echo != 0 && r.echo != p.session || r.echo == 0 && r.kind != probe:
		t.figures.stale.Add(1)
		return nil
	}
	p.last.Store(t.now())
	return p
}

// take gives a payload to whom it is for.
func (t *Transport) take(p *peer, lane Lane, payload []byte) {
	tally := &p.tally.lanes[lane]
	tally.framesIn.Add(1)
	tally.bytesIn.Add(uint64(len(payload)))
	if lane == Actors {
		t.message(p, payload)
	} else if deliver := t.deliver.Load(); deliver != nil {
		(*deliver)(uint64(p.node), replica.Lane(lane), payload)
	}
}
