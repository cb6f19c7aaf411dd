package broker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// leaders is who leads which partition, as far as it is known on this node. Those
// who lead say so themselves: a partition of this node through partition.Env, one
// of another node through the news of its broker. The newest epoch wins, so it
// does not matter which of two such sayings comes first.
type leaders struct {
	*loop
	b *Broker

	mu    sync.RWMutex
	known map[place]leading
	nodes map[int32]*heard

	// What this node tells the others.
	told    map[place]Lead // that it leads, as they know
	version uint64
	// changed are the replicas here whose leader or ISR has changed since they were looked at.
	changed map[place]partition.Ref
}

// place is a partition by the id of its topic, as a topic that was deleted must
// not pass its leaders on to a later one of the same name.
type place struct {
	topic [16]byte
	index int32
}

// leading is a leadership.
type leading struct {
	node   int32 // 0: none
	epoch  int32
	inSync []int32 // as the leader has said; nil: it has not
}

// heard is what was heard from another node.
type heard struct {
	met          bool // it was up once, since this node runs
	run, version uint64
	up           bool
	// doubted are the nodes that had said of this one that it is in sync, when it was
	// gone: they are asked again when it is back.
	doubted map[int32]bool
}

func (l *leaders) prepare(b *Broker) {
	l.b, l.known, l.nodes, l.told = b, map[place]leading{}, map[int32]*heard{}, map[place]Lead{}
}

// announce is an incarnation of broker/leader-updates: it tells the others what changes.
func (l *leaders) announce(in *incarnation) {
	// The last incarnation may have recorded news as told without sending it.
	for _, node := range l.peers() {
		l.tellAll(node)
	}
	l.b.replicas(l.touch)
	l.every(in.ctx, time.Minute, l.tell)
}

// touch has the others told of a replica here, if it leads and there is news. It is for
// partition.Env.
func (l *leaders) touch(r partition.Ref) {
	if l.b.env.Exchange == nil {
		return
	}
	l.mu.Lock()
	if l.changed == nil {
		l.changed = map[place]partition.Ref{}
	}
	l.changed[place{r.TopicID(), r.ID().Index}] = r
	l.mu.Unlock()
	l.nudge()
}

// note takes note of a leadership, unless a newer one is known. Of one epoch
// nothing can be said after who leads it but that nobody does.
func (l *leaders) note(at place, is leading) (news bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, known := l.known[at]
	switch {
	case known && is.epoch < was.epoch:
		return false
	case known && is.epoch == was.epoch && (is.node == 0 || is.node == was.node):
		if is.node == was.node && is.inSync != nil {
			was.inSync = is.inSync
			l.known[at] = was
		}
		return false
	}
	l.known[at] = is
	return true
}

// leads is for partition.Env: a partition of this node has another leader.
func (l *leaders) leads(r partition.Ref, leader uint64, epoch int32) {
	l.note(place{r.TopicID(), r.ID().Index}, leading{node: int32(leader), epoch: epoch})
	l.b.led()
	l.touch(r)
}

// of is the leadership of a partition; false: none is known. A leader that is not
// reachable is none.
func (l *leaders) of(at place) (leading, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	is, ok := l.known[at]
	if !ok {
		return leading{epoch: -1}, false
	}
	if is.node == 0 || is.node != l.b.env.Settings.Node && !l.up(is.node) {
		return leading{epoch: is.epoch}, false
	}
	return is, true
}

func (l *leaders) up(node int32) bool {
	h := l.nodes[node]
	return h != nil && h.up
}

// reachable says whether another node can be reached.
func (l *leaders) reachable(node int32) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.up(node)
}

// forget forgets partitions that are not in the metadata any more.
func (l *leaders) forget(image *controller.Image) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at := range l.known {
		if t, ok := image.TopicByID(at.topic); at.topic != metadataTopicID && (!ok || int(at.index) >= len(t.Partitions)) {
			delete(l.known, at)
		}
	}
}

func same(a, b Lead) bool { return a.Epoch == b.Epoch && slices.Equal(a.InSync, b.InSync) }

// tell tells the others what they do not know yet.
func (l *leaders) tell() {
	self := l.b.env.Settings.Node
	l.mu.Lock()
	changed := l.changed
	l.changed = nil
	var news []Lead
	for at, r := range changed {
		if !r.Leading() {
			delete(l.told, at)
			continue
		}
		lead := Lead{Topic: at.topic, Index: at.index, Epoch: r.LeaderEpoch()}
		for _, n := range r.InSync() {
			lead.InSync = append(lead.InSync, int32(n))
		}
		// A replica that was deposed meanwhile has the next leader's epoch; it is touched again.
		if was, known := l.told[at]; (!known || !same(was, lead)) && r.Leading() {
			l.told[at], news = lead, append(news, lead)
		}
	}
	if len(news) == 0 {
		l.mu.Unlock()
		return
	}
	l.version++
	m := LeaderNews{Node: self, Run: l.b.run, Version: l.version, Leads: news}
	l.mu.Unlock()
	for _, lead := range news {
		l.note(place{lead.Topic, lead.Index}, leading{self, lead.Epoch, lead.InSync})
	}
	for _, node := range l.peers() {
		l.b.tell(node, m)
	}
}

// peers are the other nodes that can be reached.
func (l *leaders) peers() (nodes []int32) {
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
func (l *leaders) tellAll(node int32) {
	l.mu.Lock()
	m := LeaderNews{Node: l.b.env.Settings.Node, Run: l.b.run, Version: l.version, All: true}
	for _, lead := range l.told {
		m.Leads = append(m.Leads, lead)
	}
	l.mu.Unlock()
	l.b.tell(node, m)
}

// hear takes note of what another node tells. Where news was missed it is asked
// for all.
func (l *leaders) hear(m LeaderNews) {
	l.mu.Lock()
	h := l.nodes[m.Node]
	if h == nil {
		h = &heard{}
		l.nodes[m.Node] = h
	}
	missed := !m.All && (h.run != m.Run || m.Version > h.version+1)
	if m.All || !missed {
		if h.run != m.Run {
			h.run, h.version = m.Run, 0
			// It may have come back with an empty directory, and its epochs begin anew.
			maps.DeleteFunc(l.known, func(_ place, is leading) bool { return is.node == m.Node })
		}
		h.version = max(h.version, m.Version)
	}
	l.mu.Unlock()
	moved := false
	for _, lead := range m.Leads {
		if l.note(place{lead.Topic, lead.Index}, leading{m.Node, lead.Epoch, lead.InSync}) {
			moved = true
		}
	}
	if moved {
		l.b.moved()
	}
	if missed {
		l.b.tell(m.Node, WantNews{l.b.env.Settings.Node})
	}
}

// peer takes note that another node can be reached, or cannot.
func (b *Broker) peer(node int32, up bool) {
	l := &b.leaders
	l.mu.Lock()
	h := l.nodes[node]
	if h == nil {
		h = &heard{}
		l.nodes[node] = h
	}
	h.up, h.met = up, true
	again := h.doubted
	if h.doubted = nil; !up {
		h.doubted = l.doubt(node)
	}
	l.mu.Unlock()
	if up {
		l.tellAll(node)
		b.tell(node, WantNews{b.env.Settings.Node})
		for other := range again {
			b.tell(other, WantNews{b.env.Settings.Node})
		}
	}
	if c := b.control.Load(); c != nil {
		c.Peer(node, up)
	}
	b.moved()
}

// doubt takes back that a node is in sync: it may come back with less than it had.
// It returns who had said so. The lock is held.
func (l *leaders) doubt(node int32) map[int32]bool {
	said := map[int32]bool{}
	for at, is := range l.known {
		if i := slices.Index(is.inSync, node); i >= 0 && is.node != node && is.node != l.b.env.Settings.Node {
			is.inSync = slices.Concat(is.inSync[:i], is.inSync[i+1:])
			l.known[at] = is
			said[is.node] = true
		}
	}
	return said
}

// moved wakes those who wait for leaders.
func (b *Broker) moved() { b.news.wake() }

// led says that a partition of this node has another leader.
func (b *Broker) led() {
	b.moved()
	b.shepherd.nudge()
	b.scaler.nudge()
}

// Leader is the node that leads a partition, and the epoch that it leads with;
// not ok: nobody is known to, and the epoch is the last that was known.
func (b *Broker) Leader(id partition.ID) (node, epoch int32, ok bool) {
	node, epoch, _, ok = b.Leadership(id)
	return node, epoch, ok
}

// Leadership is Leader with the replicas that have what is committed.
func (b *Broker) Leadership(id partition.ID) (node, epoch int32, inSync []int32, ok bool) {
	if ref, err := b.replica(id); err == nil && ref.Leading() {
		for _, n := range ref.InSync() {
			inSync = append(inSync, int32(n))
		}
		return b.env.Settings.Node, ref.LeaderEpoch(), inSync, true
	}
	at, known := b.place(id)
	if !known {
		return -1, -1, nil, false
	}
	is, ok := b.leaders.of(at)
	if !ok || is.node == b.env.Settings.Node { // it has just ceased to
		return -1, is.epoch, nil, false
	}
	return is.node, is.epoch, is.inSync, true
}

// replica is Partition, also for that of the metadata.
func (b *Broker) replica(id partition.ID) (partition.Ref, error) {
	if r := b.metadata.Load(); id == metadataID && r != nil {
		return *r, nil
	}
	return b.Partition(id)
}

// ControllerNode is the node that changes the metadata, -1 while there is none.
func (b *Broker) ControllerNode() int32 {
	node, _, ok := b.Leader(metadataID)
	if !ok {
		return -1
	}
	return node
}

// Nearest is the replica in a rack that a reader in it is better served by than by
// this node, which leads; -1: none.
func (b *Broker) Nearest(ref partition.Ref, rack string) int32 {
	if b.env.Settings.Rack == rack {
		return -1
	}
	image := b.image()
	var near []int32
	for _, n := range ref.InSync() {
		if at, ok := image.Broker(int32(n)); ok && at.Rack == rack && at.Host != "" && b.Reachable(image, at.Node) {
			near = append(near, at.Node)
		}
	}
	if len(near) == 0 {
		return -1
	}
	return near[int(ref.ID().Index)%len(near)]
}

// alone says whether a partition has this node as its only replica.
func (b *Broker) alone(id partition.ID) bool {
	_, p := b.described(id)
	return p != nil && len(p.Replicas) == 1 && p.Replicas[0] == b.env.Settings.Node
}

// only says whether no other node has a replica of a partition, or is about to. An old
// copy of the metadata does not know that, and waits for the cluster to tell.
func (b *Broker) only(id partition.ID) bool {
	if b.registrar.stale.Load() && !b.registrar.registered() && !b.untold() {
		return false
	}
	_, p := b.described(id)
	return b.alone(id) && p != nil && len(p.Target) == 0
}

// described is a partition as the metadata has it; nil where they have none.
func (b *Broker) described(id partition.ID) (*controller.Topic, *controller.Partition) {
	t, ok := b.image().Topic(id.Topic)
	if !ok || id.Index < 0 || int(id.Index) >= len(t.Partitions) {
		return nil, nil
	}
	return t, &t.Partitions[id.Index]
}

// place is where the table has a partition.
func (b *Broker) place(id partition.ID) (place, bool) {
	if id == metadataID {
		return place{metadataTopicID, 0}, true
	}
	t, p := b.described(id)
	if p == nil {
		return place{}, false
	}
	return place{t.ID, id.Index}, true
}
