// Package kafkaadmin holds what the commands and the admin API share: the requests that change
// topics and configs, how a group is described, where a reset puts its offsets, and which
// operations an ACL may name. It uses only Kafka's protocol.
package kafkaadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// Group is a described group. FetchOffsets and Measure fill in Lag and Total.
type Group struct {
	Name        string         `json:"name"`
	Type        string         `json:"type"` // classic, consumer, share or streams
	State       string         `json:"state"`
	Protocol    string         `json:"protocol"`
	Coordinator int32          `json:"coordinator"`
	Members     []Member       `json:"members"`
	Lag         []PartitionLag `json:"partitions"`
	Total       int64          `json:"lag"`
	LagUnknown  bool           `json:"lagUnknown,omitempty"` // for some partitions, which Total leaves out

	GroupEpoch int32  `json:"-"` // of a group of type consumer
	Epoch      int32  `json:"-"` // of the target assignment
	Address    string `json:"-"` // of the coordinator
	committed  kadm.OffsetResponses
	told       kadm.ShareOffsets // of a share group
}

// Member is a member of a group, with its assignment.
type Member struct {
	ID       string             `json:"id"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Parts    int                `json:"partitions"`
	Assigned map[string][]int32 `json:"assigned"`

	topics  []string        // its subscription
	Newer   *Reconciliation `json:"-"` // nil in a classic group
	Current kadm.TopicsSet  `json:"-"`
}

// Reconciliation is what only the consumer protocol (KIP-848) knows of a member.
type Reconciliation struct {
	Epoch   int32
	Target  kadm.TopicsSet // its target assignment
	Classic bool           // it speaks the old protocol in a group of the new one
}

// PartitionLag is a group's position in one partition. End and Lag are -1 if unknown.
type PartitionLag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // where a share group begins; -1: nothing is committed
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	Member    string `json:"member,omitempty"`
	Host      string `json:"host,omitempty"`
	Client    string `json:"client,omitempty"`
	Error     string `json:"error,omitempty"`

	LeaderEpoch int32 `json:"-"` // of the committed offset; -1: none
}

// DescribeGroups tells what the groups named are and who is in them, share groups
// only when asked to. A broker knows a group by its own type alone, so each type is
// asked for; classic comes last, as every broker has it.
func DescribeGroups(ctx context.Context, c *kadm.Client, names []string, share bool) (rows []Group, failed map[string]error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	rows, failed = describeAs(ctx, names, c.DescribeConsumerGroups, consumerRow)
	var more []Group
	if share {
		more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeShareGroups, shareRow)
		rows = append(rows, more...)
	}
	more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeGroups, classicRow)
	rows = append(rows, more...)
	slices.SortFunc(rows, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return rows, failed
}

// describeAs asks for all names at once, and for those without an answer alone:
// one refusal may have spoilt it for all.
func describeAs[M ~map[string]G, G any](ctx context.Context, names []string, ask func(context.Context, ...string) (M, error), row func(G) (Group, error)) ([]Group, map[string]error) {
	var rows []Group
	failed := map[string]error{}
	if len(names) == 0 { // would mean all
		return nil, failed
	}
	found, err := ask(ctx, names...)
	for _, name := range names {
		g, ok := found[name]
		switch {
		case ok:
			r, err := row(g)
			if err != nil {
				failed[name] = err
				continue
			}
			rows = append(rows, r)
		case len(names) > 1:
			alone, why := describeAs(ctx, []string{name}, ask, row)
			rows = append(rows, alone...)
			maps.Copy(failed, why)
		case err != nil:
			failed[name] = err
		default:
			failed[name] = kerr.GroupIDNotFound
		}
	}
	return rows, failed
}

func consumerRow(d kadm.DescribedConsumerGroup) (Group, error) {
	g := newGroup(d.Group, "consumer", d.State, d.AssignorName, d.Coordinator)
	g.GroupEpoch, g.Epoch = d.Epoch, d.AssignmentEpoch
	for _, m := range d.Members {
		row := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost, topics: m.SubscribedTopics}
		row.Newer = &Reconciliation{Epoch: m.MemberEpoch, Target: m.TargetAssignment, Classic: m.MemberType == 0}
		g.add(row, m.InstanceID, m.Assignment)
	}
	return g, d.Err
}

func shareRow(d kadm.DescribedShareGroup) (Group, error) {
	g := newGroup(d.GroupID, "share", d.GroupState, d.Assignor, d.Coordinator)
	for _, m := range d.Members {
		g.add(Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}, nil, m.Assignment)
	}
	return g, d.Err
}

func classicRow(d kadm.DescribedGroup) (Group, error) {
	if d.Err == nil && d.State == "Dead" { // how older brokers say it
		d.Err = kerr.GroupIDNotFound
	}
	g := newGroup(d.Group, "classic", d.State, d.Protocol, d.Coordinator)
	for _, m := range d.Members {
		row := Member{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}
		if j, ok := m.Join.AsConsumer(); ok {
			row.topics = j.Topics
		}
		assigned := kadm.TopicsSet{}
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				assigned.Add(t.Topic, t.Partitions...)
			}
		}
		g.add(row, m.InstanceID, assigned)
	}
	return g, d.Err
}

func newGroup(name, kind, state, protocol string, coordinator kadm.BrokerDetail) Group {
	return Group{
		Name: name, Type: kind, State: state, Protocol: protocol, Coordinator: coordinator.NodeID, Members: []Member{}, Lag: []PartitionLag{},
		Address: fmt.Sprintf("%s:%d", coordinator.Host, coordinator.Port),
	}
}

func (g *Group) add(m Member, instance *string, assigned kadm.TopicsSet) {
	m.Instance = nullable.OrEmpty(instance)
	m.Assigned, m.Current = map[string][]int32{}, assigned
	assigned.EachPartitions(func(topic string, partitions []int32) {
		slices.Sort(partitions)
		m.Assigned[topic] = partitions
		m.Parts += len(partitions)
	})
	g.Members = append(g.Members, m)
}

// HasMember reports whether the group has a member with this id.
func (g *Group) HasMember(id string) bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.ID == id })
}
