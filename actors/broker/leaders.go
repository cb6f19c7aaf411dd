package broker

import (
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
)

// Leaders is who leads which partition, as far as it is known on this node. Those
// who lead say so themselves: a partition of this node through partition.Env, one
// of another node through the news of its broker, which also says when it leads no
// more. It also knows which nodes can be reached. mu guards the fields below it, and
// is not held while a message is sent.
type Leaders struct {
	loop    *loop
	env     *nodeEnv
	catalog *Catalog
	run     uint64                                 // of this broker, from start to end
	news    task.Broadcast                         // of whatever AwaitTopics waits for
	wakes   []bell                                 // of the loops that look at what this node leads
	offline func(id partition.ID, node int32) bool // see ReplicaOffline

	mu    sync.RWMutex
	known leaderTable
	nodes map[int32]*heard

	announcer announcer
	// changed are the replicas here whose leader or ISR has changed since they were looked at.
	changed map[place]partition.Ref
}

// heard is what was heard from another node.
type heard struct {
	met          bool // it was up once, since this node runs
	run, version uint64
	missed       bool // some of its news up to version, so its full list is awaited
	up           bool
	// doubted are the nodes that had said of this one that it is in sync, when it was
	// gone: they are asked again when it is back.
	doubted map[int32]bool
}

// announce is an incarnation of broker/leader-updates: it tells the others what changes.
func (l *Leaders) announce(in *supervise.Run) {
	// The last incarnation may have recorded news as told without sending it.
	for _, node := range l.peers() {
		l.tellAll(node)
	}
	l.catalog.replicas(l.touch)
	l.loop.every(in.Ctx, announceEvery, l.tell)
}

// touch has the others told of a replica here, if it leads or has led and there is news. It is for
// partition.Env.
func (l *Leaders) touch(r partition.Ref) {
	if l.env.Exchange == nil {
		return
	}
	l.mu.Lock()
	if l.changed == nil {
		l.changed = map[place]partition.Ref{}
	}
	l.changed[place{r.TopicID(), r.ID().Index}] = r
	l.mu.Unlock()
	l.loop.nudge()
}

// leads is for partition.Env: a partition of this node has another leader.
func (l *Leaders) leads(r partition.Ref, leader uint64, epoch int32) {
	l.mu.Lock()
	l.known.note(place{r.TopicID(), r.ID().Index}, leading{node: int32(leader), epoch: epoch})
	l.mu.Unlock()
	l.led()
	l.touch(r)
}

// of is the leadership of a partition; false: none is known. A leader that is not
// reachable is none.
func (l *Leaders) of(at place) (leading, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	is, ok := l.known[at]
	if !ok {
		return leading{epoch: -1}, false
	}
	if is.node == 0 || is.node != l.env.Settings.Node && !l.up(is.node) {
		return leading{epoch: is.epoch}, false
	}
	return is, true
}

func (l *Leaders) up(node int32) bool {
	h := l.nodes[node]
	return h != nil && h.up
}

// reachable says whether another node can be reached.
func (l *Leaders) reachable(node int32) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.up(node)
}

// forget forgets partitions that are not in the metadata any more.
func (l *Leaders) forget(image *controller.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at := range l.known {
		if t, ok := image.TopicByID(at.topic); at.topic != metadataTopicID && (!ok || int(at.index) >= len(t.Partitions)) {
			delete(l.known, at)
		}
	}
}

// tell tells the others what they do not know yet.
func (l *Leaders) tell() {
	var leads []Lead
	var others []place
	l.mu.Lock()
	for at, r := range l.changed {
		if r.Leading() {
			lead := Lead{Topic: at.topic, Index: at.index, Epoch: r.LeaderEpoch(), InSync: numbers[int32](r.InSync())}
			if r.Leading() { // a replica that was deposed meanwhile has the next leader's epoch
				leads = append(leads, lead)
				continue
			}
		}
		others = append(others, at)
	}
	l.changed = nil
	m, send := l.announcer.step(time.Now(), leads, others)
	l.mu.Unlock()
	if !send {
		return
	}
	m.Node, m.Run = l.env.Settings.Node, l.run
	for _, node := range l.peers() {
		l.env.tellPeer(node, m)
	}
}

// peers are the other nodes that can be reached.
func (l *Leaders) peers() (nodes []int32) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for node, h := range l.nodes {
		if h.up {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// tellAll tells one node all.
func (l *Leaders) tellAll(node int32) {
	l.mu.Lock()
	m := l.announcer.all()
	l.mu.Unlock()
	m.Node, m.Run = l.env.Settings.Node, l.run
	l.env.tellPeer(node, m)
}

// heardFrom is the entry of a node, which it adds if need be. The lock is held.
func (l *Leaders) heardFrom(node int32) *heard {
	if l.nodes[node] == nil {
		l.nodes[node] = &heard{}
	}
	return l.nodes[node]
}

// hear takes note of what another node tells. Where news was missed it is asked
// for all.
func (l *Leaders) hear(m LeaderNews) {
	l.mu.Lock()
	moved, ask := l.known.hear(l.heardFrom(m.Node), m)
	l.mu.Unlock()
	if moved {
		l.news.Wake()
	}
	if ask {
		l.env.tellPeer(m.Node, WantNews{l.env.Settings.Node})
	}
}

// peer takes note that another node can be reached, or cannot.
func (l *Leaders) peer(node int32, up bool) {
	l.mu.Lock()
	h := l.heardFrom(node)
	h.up, h.met = up, true
	again := h.doubted
	if h.doubted = nil; !up {
		h.doubted = l.known.dropFromISRs(node, l.env.Settings.Node)
	}
	l.mu.Unlock()
	if up {
		l.tellAll(node)
		l.env.tellPeer(node, WantNews{l.env.Settings.Node})
		for other := range again {
			l.env.tellPeer(other, WantNews{l.env.Settings.Node})
		}
	}
	if c := l.catalog.control.Load(); c != nil {
		c.Peer(node, up)
	}
	l.news.Wake()
}

// led says that a partition of this node has another leader.
func (l *Leaders) led() {
	l.news.Wake()
	for _, w := range l.wakes {
		w.ring()
	}
}

// Leader is the node that leads a partition, and the epoch that it leads with;
// not ok: nobody is known to, and the epoch is the last that was known.
func (l *Leaders) Leader(id partition.ID) (node, epoch int32, ok bool) {
	node, epoch, _, ok = l.Leadership(id)
	return node, epoch, ok
}

// Leadership is Leader with the replicas that have what is committed.
func (l *Leaders) Leadership(id partition.ID) (node, epoch int32, inSync []int32, ok bool) {
	if ref, err := l.catalog.replica(id); err == nil && ref.Leading() {
		inSync = numbers[int32](ref.InSync())
		return l.env.Settings.Node, ref.LeaderEpoch(), inSync, true
	}
	at, known := l.catalog.place(id)
	if !known {
		return -1, -1, nil, false
	}
	is, ok := l.of(at)
	if !ok || is.node == l.env.Settings.Node || l.deposedByDisks(id, is.node) { // it has just ceased to
		return -1, is.epoch, nil, false
	}
	return is.node, is.epoch, is.inSync, true
}

// ShownLeadership is Leadership for tools and metrics. Without a leader nobody keeps an ISR, so the replicas
// that are left stand for it, as in Kafka's answers: those on nodes that can be reached, and on disks that work.
func (l *Leaders) ShownLeadership(id partition.ID) (node, epoch int32, inSync []int32, ok bool) {
	if node, epoch, inSync, ok = l.Leadership(id); ok {
		return node, epoch, inSync, true
	}
	if _, p := l.catalog.described(id); p != nil {
		image := l.catalog.image()
		for _, n := range p.Replicas {
			if l.Reachable(image, n) && !l.offline(id, n) {
				inSync = append(inSync, n)
			}
		}
	}
	return node, epoch, inSync, false
}

// ControllerNode is the node that changes the metadata, -1 while there is none.
func (l *Leaders) ControllerNode() int32 {
	node, _, _ := l.Leader(metadataID)
	return node
}

// Nearest is the in-sync replica to which this node, the leader, sends a consumer in rack.
// It is never a third voter. -1 means that this node serves the consumer itself.
func (l *Leaders) Nearest(ref partition.Ref, rack string) int32 {
	if l.env.Settings.Rack == rack {
		return -1
	}
	image, id := l.catalog.image(), ref.ID()
	t, ok := image.Topic(id.Topic)
	if !ok || int(id.Index) >= len(t.Partitions) {
		return -1
	}
	listed := t.Partitions[id.Index].Listed()
	var near []int32
	for _, n := range ref.InSync() {
		// Java's consumer goes only to a replica that Metadata lists. Sent to a third voter,
		// it would ask the leader again for ever, and get no record.
		if !slices.Contains(listed, int32(n)) {
			continue
		}
		if at, ok := image.Broker(int32(n)); ok && at.Rack == rack && at.Host != "" && l.Reachable(image, at.Node) {
			near = append(near, at.Node)
		}
	}
	if len(near) == 0 {
		return -1
	}
	return near[int(id.Index)%len(near)]
}
