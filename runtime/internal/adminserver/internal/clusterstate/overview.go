package clusterstate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

// Limits of an Overview.
const (
	DefaultLimit = 30
	listMax      = 200 // failures and moves
)

// Overview lists all nodes and agents, and the topics and groups that matter most: those that
// agents use, then failing, then busy ones.
func (s *Snapshot) Overview(q admin.OverviewQuery) admin.Overview {
	o := admin.Overview{
		At: s.At, Node: s.Node, Cluster: s.Cluster, Controller: s.Controller, Totals: s.totals(), Ledger: s.Ledger, Nodes: s.Nodes,
		Agents: firstOf(s.Agents, len(s.Agents)), Failures: firstOf(s.Failures, listMax), Moves: firstOf(s.Moves, listMax),
		Topics: []admin.TopicState{}, Groups: []admin.GroupState{}, Fleet: s.Fleet,
	}
	if q.Limit > 0 {
		used := s.usedByAgents()
		matches := func(name string) bool { return strings.Contains(strings.ToLower(name), strings.ToLower(q.Filter)) }
		related := s.related(q, matches)
		o.Topics = s.chooseTopics(q.Limit, used, func(name string) bool { return matches(name) || related.topics[name] })
		o.Groups = s.chooseGroups(q.Limit, used, func(name string) bool { return matches(name) || related.ofAgents[name] }, o.Topics)
	}
	o.Edges = s.edges(&o)
	if q.Merge {
		m := mergeAgents(s.Agents)
		failures := m.failures(s.Failures)
		o.Agents, o.Edges, o.Failures, o.Totals.Failures = m.agents, m.edges(o.Edges), firstOf(failures, listMax), len(failures)
	}
	return o
}

// firstOf never returns nil, so that JSON has an array.
func firstOf[T any](list []T, n int) []T {
	if list == nil {
		return []T{}
	}
	return list[:min(len(list), n)]
}

func (s *Snapshot) totals() admin.ClusterTotals {
	t := admin.ClusterTotals{Groups: len(s.Groups), Moves: len(s.Moves), Failures: len(s.Failures)}
	for i := range s.Topics {
		topic := &s.Topics[i]
		t.Offline, t.UnderReplicated = t.Offline+topic.Offline, t.UnderReplicated+topic.UnderReplicated
		if !topic.Internal {
			t.Topics, t.Partitions = t.Topics+1, t.Partitions+topic.PartitionCount
			t.Bytes, t.WriteRate = t.Bytes+topic.Bytes, t.WriteRate+topic.Rate
			t.SizeUnknown = t.SizeUnknown || topic.SizeUnknown
		}
		if topic.Name == offsetsTopic && topic.Offline > 0 { // whole groups may be missing
			t.LagUnknown = true
		}
	}
	for i := range s.Groups {
		t.Lag, t.ReadRate = t.Lag+s.Groups[i].Lag, t.ReadRate+s.Groups[i].Rate
		t.LagUnknown = t.LagUnknown || s.Groups[i].LagUnknown
	}
	for _, a := range s.Agents {
		for _, c := range a.Components {
			switch c.Category {
			case Source:
				t.ReceiveRate += c.InRate
			case Sink:
				t.DeliverRate += c.OutRate
			}
		}
	}
	return t
}

// usedByAgents returns the IDs of topics and groups.
func (s *Snapshot) usedByAgents() map[string]bool {
	used := map[string]bool{}
	for _, a := range s.Agents {
		for i := range a.Components {
			c := &a.Components[i]
			for _, name := range s.topicsOf(c) {
				used[topicID(name)] = true
			}
			if c.Group != "" {
				used[groupID(c.Group)] = true
			}
		}
	}
	return used
}

// candidate is a topic or group with what ranks it. Rates and lags are compared in coarse
// steps, so that the choice does not flicker.
type candidate struct {
	index int // in the snapshot, which is by name
	rank  [6]int
}

// best returns the indexes of the limit best candidates, in order.
func best(list []candidate, limit int) []int {
	if len(list) > limit {
		slices.SortFunc(list, func(a, b candidate) int {
			return cmp.Or(slices.Compare(b.rank[:], a.rank[:]), cmp.Compare(a.index, b.index))
		})
	}
	indexes := make([]int, min(len(list), limit))
	for i := range indexes {
		indexes[i] = list[i].index
	}
	slices.Sort(indexes)
	return indexes
}

// magnitude is 0 for 0, and grows by one with each power of ten.
func magnitude(x float64) (n int) {
	for ; x > 0.01; x /= 10 {
		n++
	}
	return n
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (s *Snapshot) chooseTopics(limit int, used map[string]bool, matches func(string) bool) []admin.TopicState {
	var list []candidate
	for i := range s.Topics {
		if t := &s.Topics[i]; (!t.Internal || t.Offline > 0) && matches(t.Name) {
			list = append(list, candidate{i, [6]int{one(used[t.ID]), one(t.Health == admin.HealthError), magnitude(t.Rate), t.Health.Rank()}})
		}
	}
	chosen := []admin.TopicState{}
	for _, i := range best(list, limit) {
		chosen = append(chosen, s.Topics[i].TopicState)
	}
	return chosen
}

func (s *Snapshot) chooseGroups(limit int, used map[string]bool, matches func(string) bool, topics []admin.TopicState) []admin.GroupState {
	shown := func(name string) bool {
		_, ok := search(topics, name, func(t *admin.TopicState) string { return t.Name })
		return ok
	}
	var list []candidate
	for i := range s.Groups {
		if g := &s.Groups[i]; matches(g.Name) || slices.ContainsFunc(g.Topics, matches) {
			rank := [6]int{
				one(used[g.ID]), one(slices.ContainsFunc(g.Topics, shown)), g.Health.Rank(), one(g.Members > 0), magnitude(float64(g.Lag)), magnitude(g.Rate),
			}
			list = append(list, candidate{i, rank})
		}
	}
	chosen := []admin.GroupState{}
	for _, i := range best(list, limit) {
		chosen = append(chosen, s.Groups[i].GroupState)
	}
	return chosen
}

// relatedTopics are the names of topics that a filter finds through those who use them.
type relatedTopics struct {
	topics   map[string]bool
	ofAgents map[string]bool // those of them whose groups are listed too
}

func (s *Snapshot) related(q admin.OverviewQuery, matches func(string) bool) relatedTopics {
	if !q.Related || q.Filter == "" {
		return relatedTopics{}
	}
	r := relatedTopics{topics: map[string]bool{}, ofAgents: map[string]bool{}}
	for i := range s.Groups {
		if g := &s.Groups[i]; matches(g.Name) {
			for _, name := range g.Topics {
				r.topics[name] = true
			}
		}
	}
	for _, a := range s.Agents {
		for i := range a.Components {
			if c := &a.Components[i]; matches(a.Name) || matches(c.Name) {
				for _, name := range s.topicsOf(c) {
					r.topics[name], r.ofAgents[name] = true, true
				}
			}
		}
	}
	return r
}
