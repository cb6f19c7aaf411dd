package controller

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
)

// edit makes a new image of an old one. What the changes touch is copied once,
// so that many of them cost little more than one.
type edit struct {
	image *Image
	own   struct{ topics, configs, quotas, features, deployed, sinks, acls, users bool }
	// ownPartitions has the first element of each list of partitions that is this edit's own.
	ownPartitions map[*Partition]bool
	ownObjects    map[string]bool // by kind
	// at is the offset of the change that is applied. What is decided and not
	// yet in the log has none: it is applied anew from there.
	at record.Offset
}

func newEdit(from *Image) *edit {
	image := *from
	return &edit{image: &image}
}

// emptyImage is the metadata before the first entry.
func emptyImage() *Image { return &Image{Controller: -1} }

func (e *edit) apply(c change) {
	switch {
	case c.Cluster != nil:
		e.image.ClusterID, e.image.Founders = c.Cluster.ID, c.Cluster.Founders
	case c.Broker != nil:
		e.broker(*c.Broker)
	case c.Topic != nil:
		e.topic(c.Topic)
	case c.Gone != nil:
		e.gone(c.Gone)
	case c.Partitions != nil:
		e.partitions(c.Partitions)
	case c.Replicas != nil:
		e.replicas(c.Replicas)
	case c.Target != nil:
		e.target(c.Target)
	case c.Generation != nil:
		e.generation(c.Generation)
	case c.Sealed != nil:
		e.sealed(c.Sealed)
	case c.Scaling != nil:
		e.scaling(c.Scaling)
	case c.Shrunk != nil:
		e.shrunk(c.Shrunk)
	default:
		e.applyRest(c)
	}
}

// applyRest applies what belongs to no topic and no broker.
func (e *edit) applyRest(c change) {
	switch {
	case c.Configs != nil && c.Configs.Kind == aclResource:
		e.acl(c.Configs)
	case c.Configs != nil && c.Configs.Kind == userResource:
		e.user(c.Configs)
	case c.Configs != nil:
		e.configs(c.Configs)
	case c.Quota != nil:
		e.quota(*c.Quota)
	case c.Features != nil:
		e.features(c.Features)
	case c.Producers != nil:
		e.image.producers = max(e.image.producers, c.Producers.Next)
	case c.Deployment != nil:
		e.deployment(c.Deployment)
	case c.Assigned != nil:
		e.assigned(*c.Assigned)
	case c.Sink != nil:
		e.sink(c.Sink)
	case c.Object != nil:
		e.object(*c.Object)
	}
}

func (e *edit) broker(b Broker) {
	list := slices.Clone(e.image.Brokers)
	at, found := slices.BinarySearchFunc(list, b.Node, func(b Broker, n int32) int { return cmp.Compare(b.Node, n) })
	switch {
	case b.Since > 0: // a snapshot says so
	case found && list[at].Store == b.Store && list[at].State != Gone:
		b.Since = list[at].Since
	case b.Store != "":
		b.Since = e.at
	}
	if found && list[at].Incarnation != b.Incarnation {
		before := map[int32]Broker{}
		maps.Copy(before, e.image.predecessors)
		before[b.Node] = list[at]
		e.image.predecessors = before
	}
	if found {
		list[at] = b
	} else {
		list = slices.Insert(list, at, b)
	}
	e.image.Brokers = list
}

// ownTopics makes the tables of topics this edit's own.
func (e *edit) ownTopics() {
	if e.own.topics {
		return
	}
	e.own.topics = true
	i := e.image
	i.topics, i.byID, i.alike = cloned(i.topics), cloned(i.byID), cloned(i.alike)
	i.sorted, i.replicas, i.leaders = slices.Clone(i.sorted), cloned(i.replicas), cloned(i.leaders)
}

// tally adds the partitions n times to the image's counts by node.
func (e *edit) tally(partitions []Partition, n int) {
	e.ownTopics()
	for p := range partitions {
		for at, node := range WantedReplicas(&partitions[p]) {
			if e.image.replicas[node] += n; at == 0 {
				e.image.leaders[node] += n
			}
		}
	}
}

// cloned is a copy that can be written to.
func cloned[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return maps.Clone(m)
}

func byName(t *Topic, name string) int { return strings.Compare(t.Name, name) }

// put has t in place of the topic of its name, or as a new one.
func (e *edit) put(t *Topic) {
	e.ownTopics()
	i := e.image
	i.topics[t.Name], i.byID[t.ID], i.alike[likeness(t.Name)] = t, t, t.Name
	at, found := slices.BinarySearchFunc(i.sorted, t.Name, byName)
	if found {
		i.sorted[at] = t
	} else {
		i.sorted = slices.Insert(i.sorted, at, t)
	}
}

func (e *edit) topic(c *topicMade) {
	if _, exists := e.image.topics[c.Name]; exists {
		return
	}
	t := &Topic{
		Name: c.Name, ID: c.ID, Partitions: partitionsOf(nil, c.Replicas, c.ThirdVoters, e.at), Configs: c.Configs,
		Internal: internal[c.Name], Ordered: c.Ordered, Generations: c.Generations,
	}
	for n := range t.Partitions {
		p := &t.Partitions[n]
		if n < len(c.Epochs) {
			p.LeaderEpoch = c.Epochs[n]
		}
		if n < len(c.Founders) {
			p.Founders = c.Founders[n]
		}
		if n < len(c.Created) {
			p.Created = c.Created[n]
		}
		p.Moved = slices.Contains(c.Moved, int32(n))
	}
	e.tally(t.Partitions, 1)
	e.put(t)
}

// partitionsOf adds partitions with these replicas to list. The first replica
// leads; lists that are alike share one slice.
func partitionsOf(list []Partition, replicas [][]int32, thirdVoters []int32, at record.Offset) []Partition {
	list = slices.Grow(slices.Clip(list), len(replicas))
	for _, r := range replicas {
		if n := len(list); n > 0 && slices.Equal(list[n-1].Replicas, r) {
			r = list[n-1].Replicas
		}
		leader := int32(-1)
		if len(r) > 0 {
			leader = r[0]
		}
		list = append(list, Partition{Index: int32(len(list)), Leader: leader, Replicas: r, ISR: r, Founders: r, Created: at})
	}
	for _, index := range thirdVoters {
		list[index].HasThirdVoter = true
	}
	return list
}

func (e *edit) gone(c *topicGone) {
	t, ok := e.image.byID[c.ID]
	if !ok {
		return
	}
	e.tally(t.Partitions, -1)
	i := e.image
	delete(i.topics, t.Name)
	delete(i.byID, t.ID)
	delete(i.alike, likeness(t.Name))
	if at, found := slices.BinarySearchFunc(i.sorted, t.Name, byName); found {
		i.sorted = slices.Delete(i.sorted, at, at+1)
	}
}

// changed is a copy of the topic with id that may be written to.
func (e *edit) changed(id TopicID) (*Topic, bool) {
	t, ok := e.image.byID[id]
	if !ok {
		return nil, false
	}
	copied := *t
	return &copied, true
}

func (e *edit) partitions(c *partitionsAdded) {
	t, ok := e.changed(c.ID)
	if !ok || int(c.From) != len(t.Partitions) {
		return
	}
	t.Partitions = partitionsOf(t.Partitions, c.Replicas, c.ThirdVoters, e.at)
	e.tally(t.Partitions[c.From:], 1)
	if !t.KeepsOrder() {
		t.Generations = nil // what was known of its keys is not so any more
	}
	e.put(t)
}

// changePartition has change write to a partition of the topic with id.
func (e *edit) changePartition(id TopicID, index int32, change func(*Partition)) {
	t, ok := e.changed(id)
	if !ok || index < 0 || int(index) >= len(t.Partitions) {
		return
	}
	if !e.ownPartitions[&t.Partitions[0]] {
		t.Partitions = slices.Clone(t.Partitions)
		if e.ownPartitions == nil {
			e.ownPartitions = map[*Partition]bool{}
		}
		e.ownPartitions[&t.Partitions[0]] = true
	}
	e.tally(t.Partitions[index:index+1], -1)
	change(&t.Partitions[index])
	e.tally(t.Partitions[index:index+1], 1)
	e.put(t)
}

func (e *edit) replicas(c *replicasMoved) {
	if len(c.Replicas) == 0 {
		return
	}
	e.changePartition(c.ID, c.Index, func(p *Partition) {
		p.Replicas, p.ISR, p.Leader = c.Replicas, c.Replicas, c.Replicas[0]
		p.Target, p.TargetAt, p.Detour, p.FirstMove = nil, 0, nil, false
		p.HasThirdVoter, p.TargetHasThirdVoter = c.ThirdVoter, false
	})
}

func (e *edit) target(c *targetSet) {
	e.changePartition(c.ID, c.Index, func(p *Partition) {
		p.Detour = union(p.Detour, p.Target)
		p.Target, p.TargetAt, p.TargetHasThirdVoter = c.Replicas, cmp.Or(c.At, e.at), c.ThirdVoter
		p.Moved, p.FirstMove = true, p.FirstMove || !p.Moved
	})
}

func (e *edit) configs(c *configsSet) {
	if c.Kind == TopicResource {
		if t, ok := e.image.topics[c.Name]; ok {
			copied := *t
			copied.Configs = c.Values
			e.put(&copied)
		}
		return
	}
	if !e.own.configs {
		e.own.configs, e.image.configs = true, cloned(e.image.configs)
	}
	if len(c.Values) == 0 {
		delete(e.image.configs, c.Resource)
		return
	}
	e.image.configs[c.Resource] = TableOf(c.Kind).Plain(c.Values) // the log has them as they were given
}

func (e *edit) quota(q Quota) {
	if !e.own.quotas {
		e.own.quotas, e.image.quotas = true, cloned(e.image.quotas)
	}
	if len(q.Values) == 0 {
		delete(e.image.quotas, quotaKey(q.Entity))
		return
	}
	e.image.quotas[quotaKey(q.Entity)] = q
}

func (e *edit) features(levels map[string]int16) {
	if !e.own.features {
		e.own.features, e.image.features = true, cloned(e.image.features)
	}
	for name, level := range levels {
		if level <= 0 {
			delete(e.image.features, name)
			continue
		}
		e.image.features[name] = level
	}
}
