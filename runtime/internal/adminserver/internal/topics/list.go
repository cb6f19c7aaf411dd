package topics

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
)

// Query selects a page of the topics, or of one topic's partitions.
type Query struct {
	paging.Query
	Topic    string
	Internal bool
}

// ParseQuery reads the parameters of paging.Parse, topic and internal.
func ParseQuery(v url.Values) (Query, error) {
	page, err := paging.Parse(v, orders)
	return Query{page, v.Get("topic"), v.Get("internal") == "true"}, err
}

type state = admin.TopicState

var orders = paging.Orders[state]{
	"name":       func(a, b state) int { return cmp.Compare(a.Name, b.Name) },
	"partitions": func(a, b state) int { return cmp.Compare(a.PartitionCount, b.PartitionCount) },
	"replicas":   func(a, b state) int { return cmp.Compare(a.Replicas, b.Replicas) },
	"records":    func(a, b state) int { return cmp.Compare(a.Records, b.Records) },
	"bytes":      func(a, b state) int { return cmp.Compare(a.Bytes, b.Bytes) },
	"rate":       func(a, b state) int { return cmp.Compare(a.Rate, b.Rate) },
	"groups":     func(a, b state) int { return cmp.Compare(a.Groups, b.Groups) },
	// The worst first.
	"health": func(a, b state) int { return cmp.Or(b.Offline-a.Offline, b.UnderReplicated-a.UnderReplicated) },
}

// TopicList is a page of topics.
type TopicList struct {
	paging.Page[admin.TopicState]
	Totals  admin.ClusterTotals `json:"totals"`
	Brokers []TopicBroker       `json:"brokers"`
}

// TopicBroker is a node that can hold replicas.
type TopicBroker struct {
	Number  int32  `json:"number" broker:"id"`
	Name    string `json:"name"`
	Address string `json:"address,omitempty"`
}

// List returns q's page of the topics.
func List(s *clusterstate.Snapshot, q Query) TopicList {
	all := make([]state, len(s.Topics))
	for i := range s.Topics {
		all[i] = s.Topics[i].TopicState
	}
	page := paging.Select(all, q.Query, func(t state) bool { return (q.Internal || !t.Internal) && q.Matches(t.Name) }, orders)
	return TopicList{page, s.Overview(admin.OverviewQuery{}).Totals, brokersOf(s)}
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
	Topic      admin.TopicState   `json:"topic"`
	UUID       string             `json:"uuid"`
	Ordered    bool               `json:"ordered,omitempty"`
	Partitions []TopicPartition   `json:"partitions"`
	Groups     []admin.GroupState `json:"groups"`
	Brokers    []TopicBroker      `json:"brokers"`
}

// TopicPartition is a partition as its leader reports it.
type TopicPartition struct {
	Index       int32   `json:"index"`
	Leader      int32   `json:"leader" broker:"id"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas" broker:"id"`
	InSync      []int32 `json:"inSync" broker:"id"`
	Target      []int32 `json:"target,omitempty" broker:"id"`
	ThirdVoter  bool    `json:"thirdVoter,omitempty"`
	Start       int64   `json:"start,string"`
	End         int64   `json:"end,string"`
	Bytes       int64   `json:"bytes"`
	Rate        float64 `json:"rate"`
	admin.TierBytes
}

// groupsMax bounds the groups of a TopicDetail.
const groupsMax = 50

// Describe returns t with q's page of its partitions.
func Describe(s *clusterstate.Snapshot, t *clusterstate.Topic, q Query) TopicDetail {
	d := TopicDetail{
		Topic: t.TopicState, UUID: t.UUID, Ordered: t.Configs["scale"] == "ordered", Brokers: brokersOf(s),
		Partitions: []TopicPartition{}, Groups: []admin.GroupState{},
	}
	page := paging.Window(t.Partitions, q.Query)
	for i := range page {
		p := &page[i]
		d.Partitions = append(d.Partitions, TopicPartition{p.Index, p.Leader, p.LeaderEpoch, p.Replicas, p.InSync, p.Target, p.ThirdVoter, p.Start, p.End, p.Bytes, p.Rate, p.TierBytes})
	}
	for i := range s.Groups {
		if g := &s.Groups[i].GroupState; len(d.Groups) < groupsMax && slices.Contains(g.Topics, t.Name) {
			d.Groups = append(d.Groups, *g)
		}
	}
	return d
}
