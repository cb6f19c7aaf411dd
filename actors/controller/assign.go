package controller

import (
	"cmp"
	"hash/fnv"
)

// assign stages which node runs which instance of which agent, as far as that
// has to change. An instance that moves waits for the node that ran it to say
// that it has stopped, or to be out of its lease.
func (m *machine) assign(in Input) {
	wanted := map[Assignment]bool{}
	for _, d := range m.now().Deployments() {
		for n := range d.Agents {
			for _, instance := range instancesOf(m.now(), d.Name, &d.Agents[n]) {
				key := Assignment{Topology: d.Name, Agent: d.Agents[n].Name, Instance: instance}
				wanted[key] = true
				m.assignOne(&d.Agents[n], key, in)
			}
		}
	}
	for _, a := range m.now().assigned {
		if key := (Assignment{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance}); !wanted[key] {
			m.stage(change{Assigned: &key})
			m.forgetPauses(key)
		}
	}
}

// instancesOf are the numbers of the instances that an agent has.
func instancesOf(image *Image, topology string, a *Agent) []int32 {
	var list []int32
	if a.Every {
		for _, b := range image.Brokers {
			_, running := image.assignment(Assignment{Topology: topology, Agent: a.Name, Instance: b.Node})
			if b.State != Gone && !b.ControllerOnly && (!b.Remove || running && a.keeps(b)) {
				list = append(list, b.Node)
			}
		}
		return list
	}
	for n := range max(1, a.Instances) {
		list = append(list, n)
	}
	return list
}

func (m *machine) assignOne(a *Agent, key Assignment, in Input) {
	is, running := m.now().assignment(key)
	if running && is.Waits != 0 && hasStopped(m.now(), is.Waits, in) {
		is.Waits = 0
		m.stage(change{Assigned: &is})
	}
	next := nodeFor(m.now(), a, key, is, running, in)
	if next == 0 || running && next == is.Node {
		return
	}
	key.Node = next
	switch {
	case running && is.Waits != 0 && is.Waits != next:
		key.Waits = is.Waits // the node between has not begun
	case running && is.Waits == 0 && !hasStopped(m.now(), is.Node, in):
		key.Waits = is.Node
	}
	m.stage(change{Assigned: &key})
}

// hasStopped says whether a node certainly runs nothing that it is not assigned.
func hasStopped(image *Image, node int32, in Input) bool {
	b, ok := image.Broker(node)
	return !ok || b.State == Gone || b.State == Fenced && in.expired(node)
}

// nodeFor is the node that shall run an instance; 0: none can, or not yet.
func nodeFor(image *Image, a *Agent, key, is Assignment, running bool, in Input) int32 {
	b, known := image.Broker(is.Node)
	switch {
	case a.Every:
		return key.Instance
	case a.Node != 0:
		return a.Node
	case running && known && (b.Live() || a.keeps(b)):
		return is.Node
	case running && known && b.State == Fenced && !in.expired(is.Node):
		return is.Node // it may still run there
	}
	return bestNode(image, key, in)
}

// keeps says whether an agent stays on a node that others leave: what it holds
// there is on no other. Of one that is to be removed it is released when it holds
// nothing any more.
func (a *Agent) keeps(b Broker) bool { return a.Pinned && b.State != Gone && !b.Abandon }

// bestNode is the live node with the fewest instances of the agent, then of any.
func bestNode(image *Image, key Assignment, in Input) int32 {
	same, all := map[int32]int{}, map[int32]int{}
	for _, a := range image.assigned {
		all[a.Node]++
		if a.Topology == key.Topology && a.Agent == key.Agent {
			same[a.Node]++
		}
	}
	h := fnv.New64a()
	h.Write([]byte(key.Topology + "\x00" + key.Agent))
	var id TopicID
	h.Sum(id[:0])
	best := int32(0)
	for _, node := range in.responsive(image.Live(), 1) {
		if best == 0 || cmp.Or(
			cmp.Compare(same[node], same[best]), cmp.Compare(all[node], all[best]),
			cmp.Compare(weight(id, key.Instance, best), weight(id, key.Instance, node)),
		) < 0 {
			best = node
		}
	}
	return best
}

func (m *machine) agentReleased(q AgentReleased, in Input) []Result {
	key := Assignment{Topology: q.Topology, Agent: q.Agent, Instance: q.Instance}
	is, ok := m.now().assignment(key)
	b, _ := m.now().Broker(q.Node)
	switch {
	case !ok:
	case is.Waits == q.Node:
		is.Waits = 0
		m.stage(change{Assigned: &is})
	case is.Node != q.Node || !b.Remove:
	case q.Held > 0:
		if is.Held != q.Held {
			is.Held = q.Held
			m.stage(change{Assigned: &is})
		}
	default:
		m.stage(change{Assigned: &key})
		m.assign(in)
	}
	return []Result{{}}
}

// assignment is the one of the instance that key names.
func (i *Image) assignment(key Assignment) (Assignment, bool) {
	for _, a := range i.assigned {
		if a.Topology == key.Topology && a.Agent == key.Agent && a.Instance == key.Instance {
			return a, true
		}
	}
	return Assignment{}, false
}
