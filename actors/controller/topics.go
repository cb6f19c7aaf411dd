package controller

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Bounds of names and of one request.
const (
	nameMax = 249
	// partitionsMax is how many partitions one topic may have, and how many one
	// request may make.
	partitionsMax = 10_000
)

// CheckName says why no topic can be called name, or nil.
func CheckName(name string) error {
	switch {
	case name == "":
		return refuse(kerr.InvalidTopicException, "a topic needs a name")
	case name == "." || name == "..":
		return refuse(kerr.InvalidTopicException, "a topic cannot be called %q", name)
	case len(name) > nameMax:
		return refuse(kerr.InvalidTopicException, "the name has %d characters; the limit is %d", len(name), nameMax)
	}
	for i := range len(name) {
		if c := name[i]; !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-') {
			return refuse(kerr.InvalidTopicException, "%q has characters other than letters, digits, '.', '_' and '-'", name)
		}
	}
	return nil
}

// twice are the names that stand in list more than once.
func twice[T any](list []T, name func(T) string) map[string]bool {
	seen, more := map[string]bool{}, map[string]bool{}
	for _, t := range list {
		n := name(t)
		if seen[n] {
			more[n] = true
		}
		seen[n] = true
	}
	return more
}

// decideEach decides the entries of a request in order, and refuses those whose name appears twice.
func decideEach[T any](m *machine, entries []T, validateOnly bool, name func(T) string, decide func(T) (*Topic, error)) []Result {
	results := make([]Result, len(entries))
	double := twice(entries, name)
	all := func() {
		for n, entry := range entries {
			if double[name(entry)] {
				results[n].Err = refuse(kerr.InvalidRequest, "%s appears twice in the request", name(entry))
				continue
			}
			results[n].Topic, results[n].Err = decide(entry)
		}
	}
	if validateOnly {
		m.trial(all)
	} else {
		all()
	}
	return results
}

func (m *machine) createTopics(q CreateTopics, in Input) []Result {
	room := partitionsMax
	name := func(t NewTopic) string { return "topic " + t.Name }
	return decideEach(m, q.Topics, q.ValidateOnly, name, func(t NewTopic) (*Topic, error) { return m.createTopic(t, q.Again.Again, &room, in) })
}

// createTopic stages one topic. room is how many partitions the request may
// still make.
func (m *machine) createTopic(t NewTopic, again bool, room *int, in Input) (*Topic, error) {
	if is, there := m.now().topics[t.Name]; there && again && is.ID == t.ID {
		return is, nil
	}
	if err := checkNew(m.now(), t.Name); err != nil {
		return nil, err
	}
	values := map[string]string{}
	for name, v := range t.Configs {
		if v == nil {
			return nil, refuse(kerr.InvalidConfig, "config %s has no value", name)
		}
		values[name] = *v
	}
	if err := configs.Topic.CheckAll(values); err != nil {
		return nil, refuse(kerr.InvalidConfig, "%s", err)
	}
	if err := m.checkTiering(nil, values); err != nil {
		return nil, err
	}
	made := &topicMade{Name: t.Name, ID: t.ID, Configs: values}
	if _, taken := m.now().byID[t.ID]; taken || t.ID.IsZero() || m.now().wasTiered(t.ID) && !t.Restored {
		made.ID = in.NewID()
	}
	var err error
	if made.Replicas, err = m.replicasOf(t, made.ID, in); err != nil {
		return nil, err
	}
	nodes := newCandidates(m.now(), in)
	made.Replicas, made.ThirdVoters = nodes.addThirdVoters(m.now(), made.ID, 0, made.Replicas)
	if len(t.Replicas) > 0 {
		if err := nodes.checkAssigned(made.Replicas); err != nil {
			return nil, err
		}
	}
	if len(made.Replicas) > *room {
		return nil, refuse(kerr.PolicyViolation, "%d partitions; one request creates at most %d", len(made.Replicas), partitionsMax)
	}
	*room -= len(made.Replicas)
	if len(values) == 0 {
		made.Configs = nil
	}
	m.stage(change{Topic: made})
	m.markTiered(t.Name)
	return m.now().topics[t.Name], nil
}

// checkNew says why no topic can be made with this name.
func checkNew(image *Image, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	if _, exists := image.topics[name]; exists {
		return refuse(kerr.TopicAlreadyExists, "topic '%s' already exists", name)
	}
	if name == "__cluster_metadata" {
		return refuse(kerr.InvalidRequest, "%s is reserved for the metadata log; choose another name", name)
	}
	if other, ok := image.alike[likeness(name)]; ok {
		return refuse(kerr.InvalidTopicException, "%s collides with topic %s in metric names: they differ in '.' and '_' only", name, other)
	}
	return nil
}

// replicasOf decides on the replicas of each partition of a new topic.
func (m *machine) replicasOf(t NewTopic, id TopicID, in Input) ([][]int32, error) {
	if len(t.Replicas) > 0 {
		switch {
		case t.Factor != -1:
			return nil, refuse(kerr.InvalidRequest, "with a replica assignment, the replication factor must be -1")
		case t.Partitions != -1:
			return nil, refuse(kerr.InvalidRequest, "with a replica assignment, the partition count must be -1")
		}
		return replicasGiven(m.now(), t.Replicas)
	}
	count, factor := int64(t.Partitions), int64(t.Factor)
	switch {
	case count == 0 || count < -1:
		return nil, refuse(kerr.InvalidPartitions, "the partition count must be at least 1, or -1 for the default; not %d", count)
	case factor == 0 || factor < -1:
		return nil, refuse(kerr.InvalidReplicationFactor, "the replication factor must be at least 1, or -1 for the default; not %d", factor)
	}
	if count == -1 {
		count = m.now().Shared("num.partitions", int64(m.settings.NumPartitions))
	}
	nodes := newCandidates(m.now(), in)
	switch {
	case factor == -1 && internal[t.Name]:
		factor = int64(m.internalFactor(nodes.clamp(replicasUsual)))
	case factor == -1:
		factor = m.defaultFactor()
	}
	if count > partitionsMax {
		return nil, refuse(kerr.InvalidPartitions, "%d partitions; a topic has at most %d", count, partitionsMax)
	}
	if m.settings.Clamp {
		factor = int64(nodes.clamp(int(factor)))
	}
	if err := cmp.Or(checkUncordoned(m.now(), int(factor), nodes.all()), nodes.check(int(factor))); err != nil {
		return nil, err
	}
	return nodes.place(m.now(), id, 0, int(count), int(factor)), nil
}

// replicasGiven checks the replicas that a request names.
func replicasGiven(image *Image, given map[int32][]int32) ([][]int32, error) {
	list := make([][]int32, len(given))
	for _, index := range slices.Sorted(maps.Keys(given)) {
		if index < 0 || int(index) >= len(given) {
			return nil, refuse(kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence, 0 to %d here, but the assignment names partition %d", len(given)-1, index)
		}
	}
	for index := range int32(len(given)) {
		if err := checkReplicas(image, given[index], nil, len(given[0])); err != nil {
			return nil, err
		}
		list[index] = given[index]
	}
	if len(list) > partitionsMax {
		return nil, refuse(kerr.InvalidPartitions, "%d partitions; a topic has at most %d", len(list), partitionsMax)
	}
	return list, nil
}

// checkReplicas says why a partition cannot have these replicas in place of its current ones.
func checkReplicas(image *Image, replicas, current []int32, factor int) error {
	if len(replicas) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "a partition has no replicas")
	}
	for n, node := range replicas {
		if slices.Contains(replicas[:n], node) {
			return refuse(kerr.InvalidReplicaAssignment, "broker %d is named twice for one partition", brokerid.Of(node))
		}
		if b, ok := image.Broker(node); !ok || b.State == Gone {
			return refuse(kerr.InvalidReplicaAssignment, "there is no broker %d", brokerid.Of(node))
		} else if b.ControllerOnly {
			return refuse(kerr.InvalidReplicaAssignment, "node %d is only a controller, and holds no replicas", brokerid.Of(node))
		} else if !image.Stores(b) {
			return refuse(kerr.InvalidReplicaAssignment, "node %d has no Kafka listener, and gets no replicas", brokerid.Of(node))
		}
	}
	if len(replicas) != factor {
		return refuse(kerr.InvalidReplicaAssignment, "a partition has %d replicas, but the others have %d", len(replicas), factor)
	}
	return checkCordons(image, replicas, current)
}

func (m *machine) deleteTopics(q DeleteTopics, in Input) []Result {
	results := make([]Result, len(q.Topics))
	names := twice(q.Topics, func(t TopicRef) string {
		if t.Name != "" {
			return t.Name
		}
		if known, ok := m.now().byID[t.ID]; ok && !t.ID.IsZero() {
			return known.Name
		}
		return "/" + t.ID.String() // no name of a topic
	})
	for n, ref := range q.Topics {
		t, err := findTopic(m.now(), ref)
		later := err == nil && !ref.Was.IsZero() && ref.Was != t.ID
		if q.Again.Again && (later || errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition)) {
			continue // it was deleted the first time
		}
		switch {
		case err == nil && names[t.Name]:
			err = refuse(kerr.InvalidRequest, "topic %s appears twice in the request", t.Name)
		case err == nil && guarded(t.Configs):
			err = errGuarded(t.Name)
		case err == nil && isRehearsed(m.now(), t):
			err = errRehearsed(t.Name)
		case err == nil && t.Internal:
			err = refuse(kerr.InvalidRequest, "topic %s is internal: it holds group offsets or transaction state", t.Name)
		}
		results[n] = Result{Topic: t, Err: err}
	}
	for _, r := range results {
		if r.Err == nil && r.Topic != nil {
			m.stage(change{Gone: &topicGone{r.Topic.Name, r.Topic.ID}})
			m.rememberDeleted(r.Topic, in)
			m.dropUsedOffsets(r.Topic.ID)
			m.dropRecordedGaps(r.Topic.Name)
		}
	}
	return results
}

// findTopic is the topic that ref means.
func findTopic(image *Image, ref TopicRef) (*Topic, error) {
	switch {
	case ref.Name != "" && !ref.ID.IsZero():
		return nil, refuse(kerr.InvalidRequest, "give a topic's name or its id, not both")
	case ref.Name == "" && ref.ID.IsZero():
		return nil, refuse(kerr.InvalidRequest, "give a topic's name or its id")
	case ref.Name == "":
		if t, ok := image.byID[ref.ID]; ok {
			return t, nil
		}
		return nil, refuse(kerr.UnknownTopicID, "there is no topic with id %s", ref.ID)
	}
	return topicNamed(image, ref.Name)
}

func topicNamed(image *Image, name string) (*Topic, error) {
	if t, ok := image.topics[name]; ok {
		return t, nil
	}
	return nil, refuse(kerr.UnknownTopicOrPartition, "there is no topic %s", name)
}

func (m *machine) createPartitions(q CreatePartitions, in Input) []Result {
	room := partitionsMax
	name := func(t MorePartitions) string { return "topic " + t.Name }
	return decideEach(m, q.Topics, q.ValidateOnly, name, func(t MorePartitions) (*Topic, error) { return m.grow(t, q.Again.Again, &room, in) })
}

func (m *machine) grow(q MorePartitions, again bool, room *int, in Input) (*Topic, error) {
	t, err := topicNamed(m.now(), q.Name)
	if err != nil {
		return nil, err
	}
	has := len(t.Partitions)
	more := int(q.Count) - has
	switch {
	case guarded(t.Configs):
		return nil, errGuarded(t.Name)
	case isRehearsed(m.now(), t):
		return nil, errRehearsed(t.Name)
	case t.Internal:
		return nil, refuse(kerr.InvalidPartitions, "internal topic %s cannot grow: groups and transactions are hashed to its %d partitions", t.Name, has)
	case more == 0 && t.Lasting() < has:
		m.cancelShrink(t)
		return m.now().topics[t.Name], nil
	case more == 0 && again:
		return t, nil
	case more == 0:
		return nil, refuse(kerr.InvalidPartitions, "topic %s has %d partitions already", t.Name, has)
	case more < 0 && t.KeepsOrder():
		return m.shrink(t, q, in)
	case more < 0:
		return nil, refuse(kerr.InvalidPartitions, "topic %s has %d partitions; shrinking to %d would lose records", t.Name, has, q.Count)
	case int(q.Count) > partitionsMax:
		return nil, refuse(kerr.InvalidPartitions, "%d partitions; a topic has at most %d", q.Count, partitionsMax)
	case more > *room:
		return nil, refuse(kerr.PolicyViolation, "%d partitions; one request creates at most %d", more, partitionsMax)
	}
	factor := int(t.ReplicationFactor())
	replicas, nodes := q.Replicas, newCandidates(m.now(), in)
	if len(replicas) == 0 {
		if err := cmp.Or(checkUncordoned(m.now(), factor, nodes.all()), nodes.check(factor)); err != nil {
			return nil, err
		}
		replicas = nodes.place(m.now(), t.ID, has, more, factor)
	}
	if len(replicas) != more {
		return nil, refuse(kerr.InvalidReplicaAssignment, "%d partitions are added, and replicas are given for %d", more, len(replicas))
	}
	for _, r := range q.Replicas {
		if err := checkReplicas(m.now(), r, nil, factor); err != nil {
			return nil, err
		}
	}
	replicas, thirdVoters := nodes.addThirdVoters(m.now(), t.ID, has, replicas)
	if len(q.Replicas) > 0 {
		if err := nodes.checkAssigned(replicas); err != nil {
			return nil, err
		}
	}
	if t.KeepsOrder() {
		if err := scalable(t, q.Count); err != nil {
			return nil, err
		}
		m.beginGeneration(t, q.Count, in)
	}
	*room -= more
	m.applyGrowthFloor(t, q.Count)
	m.stage(change{Partitions: &partitionsAdded{t.ID, int32(has), replicas, thirdVoters}})
	return m.now().topics[t.Name], nil
}

func (m *machine) moveReplicas(q MoveReplicas, in Input) []Result {
	results := make([]Result, len(q.Partitions))
	s := newSpread(m.now()).only(slices.DeleteFunc(m.now().liveStores(), in.isFull)).within(in.usage)
	for n, p := range q.Partitions {
		results[n].Topic, results[n].Err = m.move(p, s)
	}
	return results
}

func (m *machine) move(p Placement, s *spread) (*Topic, error) {
	t, err := topicNamed(m.now(), p.Topic)
	if err != nil {
		return nil, err
	}
	switch {
	case p.Index < 0 || int(p.Index) >= len(t.Partitions):
		return nil, refuse(kerr.UnknownTopicOrPartition, "topic %s has no partition %d", p.Topic, p.Index)
	case p.Replicas == nil:
		return m.cancel(t, p.Index)
	}
	part := &t.Partitions[p.Index]
	if err := checkReplicas(m.now(), p.Replicas, part.Nodes(), len(p.Replicas)); err != nil {
		return nil, err
	}
	if err := s.room.check(t, part, p.Replicas); err != nil {
		return nil, err
	}
	s.room.reserve(t.ID, part, p.Replicas, 1)
	if p.AllVoters {
		m.send(t, p.Index, part.wanted().on(p.Replicas))
	} else {
		m.send(t, p.Index, s.withThirdVoter(t, part, p.Replicas))
	}
	return m.now().topics[t.Name], nil
}

// cancel has a partition that is on its way go back to where it was.
func (m *machine) cancel(t *Topic, index int32) (*Topic, error) {
	p := &t.Partitions[index]
	if p.Target == nil || p.Reverting() {
		return nil, refuse(kerr.NoReassignmentInProgress, "partition %s-%d has no reassignment in progress", t.Name, index)
	}
	m.stage(change{Target: &targetSet{ID: t.ID, Index: index, Replicas: p.Replicas, ThirdVoter: p.HasThirdVoter}})
	return m.now().topics[t.Name], nil
}

func listed(names []string) string { return strings.Join(names, ", ") }

// isRehearsed reports whether a topic is a standby's mirror that is open to test clients.
func isRehearsed(image *Image, t *Topic) bool {
	var mirror linkapi.MirrorPolicy
	o, _ := image.Object(linkapi.MirrorKind, t.ID.String())
	return json.Unmarshal(o.Value, &mirror) == nil && mirror.Rehearsal && mirror.State == linkapi.Promoted
}

func errRehearsed(topic string) error {
	return refuse(kerr.PolicyViolation, "topic %s keeps its partitions during a rehearsal, since a real failover may need them; end the rehearsal with sluice link resume", topic)
}
