package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// Group is a described group. MeasureGroups fills in Lag and Total.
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

// DescribeGroups tells what the groups named are and who is in them, share and streams groups
// only with anyType. A broker knows a group by its own type alone, so each type is asked for.
func DescribeGroups(ctx context.Context, cl *kgo.Client, names []string, anyType bool) (rows []Group, failed map[string]error) {
	c := kadm.NewClient(cl)
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	rows, failed = describeAs(ctx, names, c.DescribeConsumerGroups, consumerRow)
	var more []Group
	if anyType {
		more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeShareGroups, shareRow)
		rows = append(rows, more...)
	}
	more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeGroups, classicRow)
	rows = append(rows, more...)
	if anyType {
		rows = append(rows, describeStreamsGroups(ctx, cl, failed)...)
	}
	slices.SortFunc(rows, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return rows, failed
}

// DescribeGroup describes one group of any type.
func DescribeGroup(ctx context.Context, c *kgo.Client, name string) (Group, error) {
	if len(name) > math.MaxInt16 { // a request cannot hold it
		return Group{}, kerr.GroupIDNotFound
	}
	described, failed := DescribeGroups(ctx, c, []string{name}, true)
	if len(described) == 0 {
		return Group{}, failed[name]
	}
	return described[0], nil
}

// GroupErrors says of each group why it cannot be described.
func GroupErrors(failed map[string]error) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		errs = append(errs, requestError("group "+name, failed[name]))
	}
	return errors.Join(errs...)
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

// electionMax is how long a list waits for a coordinator.
const electionMax = 2 * FailoverMax

// ListedGroup is a group in a list, with its type: classic, consumer, share or
// streams.
type ListedGroup struct {
	kadm.ListedGroup
	Type string
}

// ListGroups lists groups of all types in these states, or in any. It waits out the election of a
// coordinator, whose groups no broker lists meanwhile. With an error it returns those that it found.
func ListGroups(ctx context.Context, cl *kgo.Client, states ...string) ([]ListedGroup, error) {
	var listed []ListedGroup
	var failed error
	once := func(ctx context.Context) ([]ListedGroup, error) { return listGroupsOnce(ctx, cl, states) }
	list := func() error {
		listed, failed = fromAllBrokers(ctx, once)
		return failed
	}
	err := backoff.Retry(ctx, coordwait.For(electionMax), func() error {
		listed = nil
		err := coordwait.ListWhole(ctx, cl, "__consumer_offsets", list)
		if listed == nil && !coordwait.NotReady(err) { // that topic is yet to be created, or the user may not describe it
			return list()
		}
		return err
	})
	if !coordwait.NotReady(err) {
		return listed, requestError("list groups", failed)
	}
	if listed == nil {
		listed, failed = once(ctx)
	}
	missing := fmt.Errorf("groups may be missing: %w; try again, or see sluice cluster health", coordwait.ErrNoCoordinator)
	if coordwait.NotReady(failed) {
		return listed, missing
	}
	return listed, errors.Join(requestError("list groups", failed), missing)
}

// listGroupsOnce asks for one type after the other, as the answers do not tell it; a broker
// that has only classic groups answers with them each time. What one broker does not tell
// hides nothing of the others. The list is never nil.
func listGroupsOnce(ctx context.Context, cl *kgo.Client, states []string) ([]ListedGroup, error) {
	found := map[string]ListedGroup{}
	var failed error
	for _, kind := range []string{"classic", "consumer", "share", "streams"} {
		listed, err := coordwait.ListGroups(ctx, cl, kmsg.ListGroupsRequest{StatesFilter: states, TypesFilter: []string{kind}})
		if err != nil {
			failed = err
		}
		for name, g := range listed {
			if _, ok := found[name]; !ok {
				found[name] = ListedGroup{g, kind}
			}
		}
	}
	all := []ListedGroup{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[name])
	}
	return all, failed
}

// DeleteGroups deletes groups without members, and their offsets.
func DeleteGroups(ctx context.Context, c *kadm.Client, names ...string) (results []Result, err error) {
	answers, err := c.DeleteGroups(ctx, names...)
	for _, a := range answers.Sorted() {
		results = append(results, Result{Name: a.Group, Err: a.Err})
	}
	return results, err
}

// DeleteOffsets deletes what a group has committed in the partitions.
func DeleteOffsets(ctx context.Context, c *kadm.Client, group string, partitions kadm.TopicsSet) error {
	answers, err := c.DeleteOffsets(ctx, group, partitions)
	return cmp.Or(err, answers.Error())
}
