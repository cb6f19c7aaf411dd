package controller

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

func (m *machine) registerBroker(q RegisterBroker, in Input) []Result {
	if m.now().ClusterID == "" {
		founders := m.settings.Founders
		if len(founders) == 0 {
			founders = []int32{q.Broker.Node}
		}
		m.stage(change{Cluster: &clusterMade{in.NewID().String(), founders}})
		m.stage(change{Features: SupportedFeatures()})
		m.raiseVersion(q.Release)
	}
	if err := checkRelease(m.now(), q.Broker.Node, q.Release); err != nil {
		return []Result{{Err: err}}
	}
	if m.settings.Branch != nil {
		if branch := m.settings.Branch(m.now().Lineage()); branch != nil {
			m.alterLineage(*branch, in)
		}
	}
	stale, err := m.register(q.Broker, in)
	return []Result{{Stale: stale, Err: err}}
}

// register has a node in the metadata as it says of itself. What it does not
// say stays.
func (m *machine) register(b Broker, in Input) (stale bool, err error) {
	was, known := m.now().Broker(b.Node)
	if err := checkRegistration(was, known, b, in); err != nil {
		return false, err
	}
	same := known && (b.Store == "" || b.Store == was.Store)
	if known {
		b = completed(b, was)
	}
	again := b.Incarnation != 0 && b.Incarnation == was.Incarnation
	stale = same && !again && b.Sequence < was.Sequence && was.State != Gone
	b.Since = 0
	b.Remove, b.Abandon = was.Remove && was.State != Gone, was.Abandon // also with a new disk
	if same {
		b.Sequence = max(b.Sequence, was.Sequence)
		b.Since = was.Since
	}
	if was.State == Gone {
		b.Since = 0 // it is as new
		m.endDrain(b.Node)
	}
	if !again && m.now().Drained(b.Node) {
		m.setDrain(b.Node, orderFor(was)) // the process that has just ended is the last that was drained
	}
	b.State = m.now().stateWhenUp(b)
	if !known || b != was {
		m.stage(change{Broker: &b})
		m.reviewDrains()
		m.assign(in)
	}
	return stale, nil
}

// completed is b with what is known of the node where it does not say.
func completed(b, was Broker) Broker {
	if b.Host == "" && b.Listeners != NoListeners {
		b.Host, b.Port, b.Listeners = was.Host, was.Port, was.Listeners
	}
	if b.Name == "" {
		b.Name = was.Name
	}
	if b.Store == "" {
		b.Store, b.Sequence = was.Store, max(b.Sequence, was.Sequence)
	}
	b.Incarnation = max(b.Incarnation, was.Incarnation)
	b.Zero = was.Zero
	return b
}

func checkRegistration(was Broker, known bool, b Broker, in Input) error {
	switch {
	case b.Node < 1:
		return refuse(kerr.InvalidRequest, "a node id must be 1 or more, not %d", b.Node)
	case was.State == Gone && b.Incarnation != 0 && b.Incarnation == was.Incarnation:
		return refuse(kerr.BrokerIDNotRegistered, "node %d was removed from the cluster; restart it to rejoin", brokerid.Of(b.Node))
	case !known || b.Store == "" || was.Store == "":
		return nil
	case b.Store == was.Store && b.Incarnation < was.Incarnation:
		return refuse(kerr.StaleBrokerEpoch, "node %d has restarted; this request is from its previous process", brokerid.Of(b.Node))
	// A node that came back with nothing answers, too: it is another one that has
	// kept the lease of the directory before.
	case b.Store != was.Store && was.Up() && in.up(b.Node) && !in.expired(b.Node):
		return refuse(kerr.DuplicateBrokerRegistration, "node %d is already running with a different data directory; if it has just died, this ends by itself", brokerid.Of(b.Node))
	}
	return nil
}

func (m *machine) drain(q Drain, in Input) []Result {
	return []Result{{Err: m.drainNode(q, in)}}
}

func (m *machine) drainNode(q Drain, in Input) error {
	b, ok := m.now().Broker(q.Node)
	if !ok || b.State == Gone {
		return refuse(kerr.BrokerIDNotRegistered, "there is no node %d", brokerid.Of(q.Node))
	}
	was := b
	switch {
	case q.Off:
		b.Remove, b.Abandon = false, false
		if b.State == Draining {
			b.State = Alive
		}
	case q.Remove:
		if err := checkRemoval(m.now(), b, q.Abandon); err != nil {
			return err
		}
		if err := checkRoomWithout(m.now(), b, in); err != nil {
			return err
		}
		b.Remove, b.Abandon = true, q.Abandon
		fallthrough
	default:
		if b.State == Alive {
			b.State = Draining
		}
	}
	if q.Off {
		m.endDrain(b.Node)
	} else if q.Lasting || m.now().Drained(b.Node) { // a node that stops is no fallback either
		m.setDrain(b.Node, orderFor(b))
	}
	if b != was {
		m.stage(change{Broker: &b})
	}
	m.reviewDrains()
	m.assign(in)
	return nil
}

// checkRemoval says why what is on a node would have no other place.
func checkRemoval(image *Image, b Broker, abandon bool) error {
	node := b.Node
	stay := slices.DeleteFunc(image.liveStores(), func(n int32) bool { return n == node })
	if len(stay) == 0 {
		if err := checkDrains(image, 1, node); err != nil {
			return err
		}
		if slices.ContainsFunc(image.Brokers, func(o Broker) bool { return o.Node != node && o.Live() }) {
			return refuse(kerr.InvalidRequest, "without node %d no live node has a Kafka listener, so none could hold partitions: first start one with --kafka", brokerid.Of(node))
		}
		return refuse(kerr.InvalidRequest, "node %d is the last live node", brokerid.Of(node))
	}
	for _, t := range image.sorted {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if !slices.Contains(WantedReplicas(p), node) || len(WantedReplicas(p)) <= len(stay) {
				continue
			}
			if needed := replicasNeeded(image, p, node); needed > len(stay) {
				if err := checkDrains(image, needed, node); err != nil {
					return err
				}
				if len(p.WantedListed()) <= len(stay) {
					return refuse(kerr.InvalidReplicationFactor, "the third voters of topic %s need a third live node: start the nodes that are down, or remove those first", t.Name)
				}
				return refuse(kerr.InvalidReplicationFactor,
					"topic %s has %d replicas, and only %d nodes would remain: start another node, or first run sluice scale topic %s --replicas %d", t.Name, len(p.WantedListed()), len(stay), t.Name, len(stay))
			}
		}
	}
	for _, a := range image.AssignedTo(node) {
		agent := image.agent(a)
		switch {
		case agent.Node == node:
			return refuse(kerr.InvalidRequest, "agent %s is pinned to node %d: deploy it with another placement first", a.Agent, brokerid.Of(node))
		case agent.Pinned && b.State == Fenced && !abandon:
			return refuse(kerr.InvalidRequest, "agent %s may hold events on the disk of node %d, which is unreachable: start the node to deliver them, or leave them behind with --abandon", a.Agent, brokerid.Of(node))
		}
	}
	return nil
}

// checkRoomWithout says why the other nodes cannot store the replicas of one that is to be removed.
func checkRoomWithout(image *Image, b Broker, in Input) error {
	if b.Remove {
		return nil // it was checked then
	}
	leaves := func(node int32) bool {
		other, _ := image.Broker(node)
		return node == b.Node || other.Remove
	}
	s := newSpread(image).only(slices.DeleteFunc(image.liveStores(), leaves)).within(in.usage)
	for _, t := range image.sorted {
		for n := range t.Partitions {
			if p := &t.Partitions[n]; slices.ContainsFunc(WantedReplicas(p), leaves) {
				if _, ok := s.replace(t, p, leaves); !ok && s.noRoom != nil {
					return s.noRoom
				}
			}
		}
	}
	return nil
}

// WantedReplicas are where a partition is, or is on its way to be.
func WantedReplicas(p *Partition) []int32 {
	if p.Target != nil {
		return p.Target
	}
	return p.Replicas
}

func (m *machine) replicasSettled(q ReplicasSettled) []Result {
	results := make([]Result, len(q.Partitions))
	for n, s := range q.Partitions {
		results[n].Topic, results[n].Err = m.settle(s)
	}
	return results
}

// settle believes the leader of a partition that its replicas are where they
// were sent. One that speaks of an earlier way is late.
func (m *machine) settle(s Settled) (*Topic, error) {
	t, ok := m.now().byID[s.Topic]
	if !ok || s.Index < 0 || int(s.Index) >= len(t.Partitions) {
		return nil, refuse(kerr.UnknownTopicID, "there is no partition %d of a topic with id %s", s.Index, s.Topic)
	}
	p := &t.Partitions[s.Index]
	if p.Target == nil && slices.Equal(p.Replicas, s.Replicas) {
		return t, nil // it was told before
	}
	if p.TargetAt != s.At || !slices.Equal(p.Target, s.Replicas) {
		return nil, refuse(kerr.NoReassignmentInProgress, "the reassignment of partition %s-%d was superseded", t.Name, s.Index)
	}
	m.stage(change{Replicas: &replicasMoved{t.ID, s.Index, s.Replicas, p.TargetHasThirdVoter}})
	return m.now().topics[t.Name], nil
}

func (m *machine) scaleReplicas(q ScaleReplicas, in Input) []Result {
	results := make([]Result, len(q.Topics))
	for n, c := range q.Topics {
		results[n].Topic, results[n].Err = m.scale(c, in)
	}
	return results
}

func (m *machine) scale(c ReplicaCount, in Input) (*Topic, error) {
	t, err := topicNamed(m.now(), c.Name)
	if err != nil {
		return nil, err
	}
	if err := checkDrains(m.now(), int(c.Factor), 0); err != nil {
		return nil, err
	}
	live := m.now().liveStores()
	if err := checkUncordoned(m.now(), int(c.Factor), len(live)); err != nil {
		return nil, err
	}
	if c.Factor < 1 || int(c.Factor) > len(live) {
		return nil, refuse(kerr.InvalidReplicationFactor, "%d replicas need as many nodes, and %d are alive", c.Factor, len(live))
	}
	s := newSpread(m.now()).only(in.withSpace(in.responsive(live, int(c.Factor)), int(c.Factor))).within(in.usage)
	plan := make([][]int32, len(t.Partitions))
	for n := range plan {
		if p := &t.Partitions[n]; len(p.WantedListed()) == int(c.Factor) {
			plan[n] = p.WantedListed()
		} else if plan[n] = s.resize(t, p, int(c.Factor)); s.noRoom != nil {
			return nil, s.noRoom
		}
	}
	for n, nodes := range plan {
		p := &t.Partitions[n]
		if next := s.withThirdVoter(t, p, nodes); !next.equal(p.wanted()) {
			m.send(t, int32(n), next)
		}
	}
	return m.now().topics[t.Name], nil
}

// send has a partition go to other replicas: at once where they are the same in
// another order.
func (m *machine) send(t *Topic, index int32, to layout) {
	p := &m.now().topics[t.Name].Partitions[index]
	switch {
	case to.equal(p.wanted()):
	case sameSet(p.Replicas, to.nodes) && p.Target == nil:
		m.stage(change{Replicas: &replicasMoved{t.ID, index, to.nodes, to.thirdVoter}})
	default:
		m.stage(change{Target: &targetSet{ID: t.ID, Index: index, Replicas: to.nodes, ThirdVoter: to.thirdVoter}})
	}
}

func sameSet(a, b []int32) bool {
	if len(a) != len(b) {
		return false
	}
	for _, n := range a {
		if !slices.Contains(b, n) {
			return false
		}
	}
	return true
}

func (m *machine) deploy(q DeployTopology, in Input) []Result {
	d, err := m.deployment(q, in)
	return []Result{{Deployment: d, Err: err}}
}

func (m *machine) deployment(q DeployTopology, in Input) (*Deployment, error) {
	list := m.now().deployed[q.Name]
	d := q.Deployment
	d.Version, d.At, d.Back = 0, in.Now, 0
	if q.Rollback != 0 {
		at := slices.IndexFunc(list, func(d *Deployment) bool { return d.Version == q.Rollback && d.Text != "" })
		if at < 0 {
			return nil, refuse(kerr.InvalidRequest, "topology %s has no version %d to roll back to%s", q.Name, q.Rollback, versions(list))
		}
		d.Text, d.Agents, d.Back = list[at].Text, list[at].Agents, q.Rollback
	}
	is, there := m.now().Deployment(q.Name)
	switch {
	case q.Name == "":
		return nil, refuse(kerr.InvalidRequest, "the topology name is empty")
	case !there && d.Text == "":
		return &d, nil
	case there && is.Text == d.Text && sameAgents(is.Agents, d.Agents):
		return is, nil
	case q.IfVersion > 0 && !there:
		return nil, refuse(kerr.InvalidUpdateVersion, "%s was undeployed", q.Name)
	case q.IfVersion != 0 && there && is.Version != q.IfVersion:
		return nil, refuse(kerr.InvalidUpdateVersion, "%s is at version %d", q.Name, is.Version)
	}
	if err := checkAgents(m.now(), d); err != nil {
		return nil, err
	}
	if first := m.now().Lineage().Current().FirstVersion; first > m.now().lastVersion(d.Name) {
		d.Version = first
	}
	m.stage(change{Deployment: &d})
	if there {
		m.followRenames(is, &d)
	}
	m.assign(in)
	list = m.now().deployed[q.Name]
	return list[len(list)-1], nil
}

// versions are those that can be gone back to, in words.
func versions(list []*Deployment) string {
	text := ""
	for _, d := range list {
		if d.Text != "" {
			text += fmt.Sprintf(" %d", d.Version)
		}
	}
	if text == "" {
		return ""
	}
	return "; there are" + text
}

func sameAgents(a, b []Agent) bool {
	return slices.EqualFunc(a, b, func(a, b Agent) bool {
		return a.Name == b.Name && a.Node == b.Node && a.Every == b.Every && a.Instances == b.Instances &&
			a.Pinned == b.Pinned && slices.Equal(a.Sinks, b.Sinks)
	})
}

// instancesMax bounds the instances of an agent and of a sink.
const instancesMax = 1000

func checkAgents(image *Image, d Deployment) error {
	for _, a := range d.Agents {
		if a.Node != 0 {
			if b, ok := image.Broker(a.Node); !ok || b.State == Gone {
				return refuse(kerr.InvalidRequest, "agent %s is placed on node %d, which does not exist", a.Name, brokerid.Of(a.Node))
			} else if b.Remove {
				return refuse(kerr.InvalidRequest, "agent %s is placed on node %d, which is being removed", a.Name, brokerid.Of(a.Node))
			}
		}
		if a.Instances < 0 || a.Instances > instancesMax {
			return refuse(kerr.InvalidRequest, "agent %s must have 1 to %d instances, not %d", a.Name, instancesMax, a.Instances)
		}
		for _, other := range image.Deployments() {
			if other.Name == d.Name {
				continue
			}
			if slices.ContainsFunc(other.Agents, func(o Agent) bool { return o.Name == a.Name }) {
				return refuse(kerr.InvalidRequest, "agent %s belongs to topology %s", a.Name, other.Name)
			}
		}
	}
	return nil
}

func (m *machine) scaleSink(q ScaleSink) []Result {
	known := false
	for _, d := range m.now().Deployments() {
		for _, a := range d.Agents {
			known = known || a.Name == q.Agent && slices.Contains(a.Sinks, q.Sink)
		}
	}
	switch {
	case !known:
		return []Result{{Err: refuse(kerr.InvalidRequest, "no deployed agent %s has a sink %s", q.Agent, q.Sink)}}
	case q.Instances < 0 || q.Instances > instancesMax:
		return []Result{{Err: refuse(kerr.InvalidRequest, "a sink must have 1 to %d instances, not %d", instancesMax, q.Instances)}}
	}
	if m.now().sinks[q.SinkID] != q.Instances {
		m.stage(change{Sink: &sinkScaled{q.SinkID, q.Instances}})
	}
	return []Result{{}}
}
