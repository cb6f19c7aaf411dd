package topics

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin/internal/clusterstate"
)

// Query selects a page of topics.
type Query struct {
	Search        string // a part of the name, in any case
	Sort          string // a key of sortKeys; a leading minus reverses it
	Internal      bool
	Offset, Limit int
}

// TopicList is a page of topics.
type TopicList struct {
	Topics []clusterstate.TopicState `json:"topics"`
	// Total is how many match the query.
	Total   int                        `json:"total"`
	Totals  clusterstate.ClusterTotals `json:"totals"`
	Brokers []TopicBroker              `json:"brokers"`
}

// TopicBroker is a node that can hold replicas.
type TopicBroker struct {
	Number  int32  `json:"number"`
	Name    string `json:"name"`
	Address string `json:"address,omitempty"`
}

var sortKeys = map[string]func(*clusterstate.TopicState) float64{
	"name":       func(*clusterstate.TopicState) float64 { return 0 }, // the snapshot's order
	"partitions": func(t *clusterstate.TopicState) float64 { return float64(t.PartitionCount) },
	"replicas":   func(t *clusterstate.TopicState) float64 { return float64(t.Replicas) },
	"records":    func(t *clusterstate.TopicState) float64 { return float64(t.Records) },
	"bytes":      func(t *clusterstate.TopicState) float64 { return float64(t.Bytes) },
	"rate":       func(t *clusterstate.TopicState) float64 { return t.Rate },
	"groups":     func(t *clusterstate.TopicState) float64 { return float64(t.Groups) },
	// The worst first.
	"health": func(t *clusterstate.TopicState) float64 { return -float64(t.Offline)*1e6 - float64(t.UnderReplicated) },
}

// List fails only for an unknown Sort.
func List(s *clusterstate.Snapshot, q Query) (TopicList, error) {
	name, descending := strings.CutPrefix(cmp.Or(q.Sort, "name"), "-")
	key, ok := sortKeys[name]
	if !ok {
		return TopicList{}, fmt.Errorf("sort=%.32q: want one of %s", q.Sort, strings.Join(slices.Sorted(maps.Keys(sortKeys)), ", "))
	}
	var matching []*clusterstate.TopicState
	search := strings.ToLower(q.Search)
	for i := range s.Topics {
		if t := &s.Topics[i].TopicState; (q.Internal || !t.Internal) && strings.Contains(strings.ToLower(t.Name), search) {
			matching = append(matching, t)
		}
	}
	if descending && name == "name" {
		slices.Reverse(matching)
	}
	slices.SortStableFunc(matching, func(a, b *clusterstate.TopicState) int {
		if descending {
			a, b = b, a
		}
		return cmp.Compare(key(a), key(b))
	})
	list := TopicList{Topics: []clusterstate.TopicState{}, Total: len(matching), Totals: s.Overview(clusterstate.Query{}).Totals, Brokers: brokersOf(s)}
	for _, t := range pageOf(matching, q.Offset, q.Limit) {
		list.Topics = append(list.Topics, *t)
	}
	return list, nil
}

func pageOf[T any](all []T, offset, limit int) []T {
	rest := all[min(offset, len(all)):]
	return rest[:min(limit, len(rest))]
}

func brokersOf(s *clusterstate.Snapshot) []TopicBroker {
	brokers := []TopicBroker{}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; !n.ControllerOnly {
			brokers = append(brokers, TopicBroker{n.Number, n.Name, n.Kafka})
		}
	}
	return brokers
}

// TopicDetail is a topic with a page of its partitions.
type TopicDetail struct {
	Topic      clusterstate.TopicState   `json:"topic"`
	UUID       string                    `json:"uuid"`
	Ordered    bool                      `json:"ordered,omitempty"`
	Partitions []TopicPartition          `json:"partitions"`
	Groups     []clusterstate.GroupState `json:"groups"`
	Brokers    []TopicBroker             `json:"brokers"`
}

// TopicPartition is a partition as its leader reports it.
type TopicPartition struct {
	Index       int32   `json:"index"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	Target      []int32 `json:"target,omitempty"`
	Start       int64   `json:"start,string"`
	End         int64   `json:"end,string"`
	Bytes       int64   `json:"bytes"`
	Rate        float64 `json:"rate"`
}

// groupsMax bounds the groups of a TopicDetail.
const groupsMax = 50

// Describe returns t with limit partitions from offset on.
func Describe(s *clusterstate.Snapshot, t *clusterstate.Topic, offset, limit int) TopicDetail {
	d := TopicDetail{
		Topic: t.TopicState, UUID: t.UUID, Ordered: t.Configs["scale"] == "ordered", Brokers: brokersOf(s),
		Partitions: []TopicPartition{}, Groups: []clusterstate.GroupState{},
	}
	page := pageOf(t.Partitions, offset, limit)
	for i := range page {
		p := &page[i]
		d.Partitions = append(d.Partitions, TopicPartition{p.Index, p.Leader, p.LeaderEpoch, p.Replicas, p.InSync, p.Target, p.Start, p.End, p.Bytes, p.Rate})
	}
	for i := range s.Groups {
		if g := &s.Groups[i].GroupState; len(d.Groups) < groupsMax && slices.Contains(g.Topics, t.Name) {
			d.Groups = append(d.Groups, *g)
		}
	}
	return d
}
