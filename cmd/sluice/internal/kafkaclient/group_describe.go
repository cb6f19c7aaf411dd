package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
)

// GroupRow is a group as describe shows it.
type GroupRow struct {
	Name        string      `json:"name"`
	Type        string      `json:"type"` // classic, consumer or share
	State       string      `json:"state"`
	Protocol    string      `json:"protocol"`
	Coordinator int32       `json:"coordinator"`
	Members     []MemberRow `json:"members"`
	Lag         []lagRow    `json:"partitions"`
	Total       int64       `json:"lag"`

	Epoch     int32  `json:"-"` // of what its members shall have
	Address   string `json:"-"` // of the coordinator
	committed kadm.OffsetResponses
	told      kadm.ShareOffsets // of a share group
}

type MemberRow struct {
	ID       string             `json:"id"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Parts    int                `json:"partitions"`
	Assigned map[string][]int32 `json:"assigned"`

	topics  []string       // that it wants
	Newer   *newer         `json:"-"` // nil in a classic group
	Current kadm.TopicsSet `json:"-"`
}

// newer is what only the newer protocol knows of a member.
type newer struct {
	Epoch   int32
	Target  kadm.TopicsSet // what it shall have
	Classic bool           // it speaks the old protocol in a group of the new one
}

type lagRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // where a share group begins; -1: nothing is committed
	End       int64  `json:"end"`
	Lag       int64  `json:"lag"`
	Member    string `json:"member,omitempty"`
	Host      string `json:"host,omitempty"`
	Client    string `json:"client,omitempty"`
	Error     string `json:"error,omitempty"`
}

// DescribeGroups tells what the groups named are and who is in them, share groups
// only when asked to. A broker knows a group by its own type alone, so each type is
// asked for; classic comes last, as every broker has it.
func DescribeGroups(ctx context.Context, c *kadm.Client, names []string, share bool) (rows []GroupRow, failed map[string]error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	rows, failed = describeAs(ctx, names, c.DescribeConsumerGroups, consumerRow)
	var more []GroupRow
	if share {
		more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeShareGroups, shareRow)
		rows = append(rows, more...)
	}
	more, failed = describeAs(ctx, slices.Collect(maps.Keys(failed)), c.DescribeGroups, classicRow)
	rows = append(rows, more...)
	slices.SortFunc(rows, func(a, b GroupRow) int { return cmp.Compare(a.Name, b.Name) })
	return rows, failed
}

// describeAs asks for all names at once, and for those without an answer alone:
// one refusal may have spoilt it for all.
func describeAs[M ~map[string]G, G any](ctx context.Context, names []string, ask func(context.Context, ...string) (M, error), row func(G) (GroupRow, error)) ([]GroupRow, map[string]error) {
	var rows []GroupRow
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

func consumerRow(d kadm.DescribedConsumerGroup) (GroupRow, error) {
	g := newGroupRow(d.Group, "consumer", d.State, d.AssignorName, d.Coordinator)
	g.Epoch = d.AssignmentEpoch
	for _, m := range d.Members {
		row := MemberRow{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost, topics: m.SubscribedTopics}
		row.Newer = &newer{Epoch: m.MemberEpoch, Target: m.TargetAssignment, Classic: m.MemberType == 0}
		g.add(row, m.InstanceID, m.Assignment)
	}
	return g, d.Err
}

func shareRow(d kadm.DescribedShareGroup) (GroupRow, error) {
	g := newGroupRow(d.GroupID, "share", d.GroupState, d.Assignor, d.Coordinator)
	for _, m := range d.Members {
		g.add(MemberRow{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}, nil, m.Assignment)
	}
	return g, d.Err
}

func classicRow(d kadm.DescribedGroup) (GroupRow, error) {
	if d.Err == nil && d.State == "Dead" { // how older brokers say it
		d.Err = kerr.GroupIDNotFound
	}
	g := newGroupRow(d.Group, "classic", d.State, d.Protocol, d.Coordinator)
	for _, m := range d.Members {
		row := MemberRow{ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost}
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

func newGroupRow(name, kind, state, protocol string, coordinator kadm.BrokerDetail) GroupRow {
	return GroupRow{
		Name: name, Type: kind, State: state, Protocol: protocol, Coordinator: coordinator.NodeID, Members: []MemberRow{}, Lag: []lagRow{},
		Address: fmt.Sprintf("%s:%d", coordinator.Host, coordinator.Port),
	}
}

func (g *GroupRow) add(m MemberRow, instance *string, assigned kadm.TopicsSet) {
	if instance != nil {
		m.Instance = *instance
	}
	m.Assigned, m.Current = map[string][]int32{}, assigned
	assigned.EachPartitions(func(topic string, partitions []int32) {
		slices.Sort(partitions)
		m.Assigned[topic] = partitions
		m.Parts += len(partitions)
	})
	g.Members = append(g.Members, m)
}

func (g *GroupRow) has(member string) bool {
	return slices.ContainsFunc(g.Members, func(m MemberRow) bool { return m.ID == member })
}

// Assignment is a set of partitions as Kafka's tool writes it: orders:0,1;other:2.
func Assignment(set kadm.TopicsSet) string {
	var all []string
	for _, t := range set.Sorted() {
		var list []string
		for _, p := range t.Partitions {
			list = append(list, fmt.Sprint(p))
		}
		all = append(all, t.Topic+":"+strings.Join(list, ","))
	}
	return strings.Join(all, ";")
}

// Groups describes the groups named with where they stand. What cannot be told is
// in the error and hides nothing else; warn is told of partitions without a leader.
func Groups(ctx context.Context, c *kadm.Client, warn io.Writer, names []string, share bool) ([]GroupRow, error) {
	described, failed := DescribeGroups(ctx, c, names, share)
	var consumers []string
	for _, g := range described {
		if g.Type != "share" {
			consumers = append(consumers, g.Name)
		}
	}
	committed := c.FetchManyOffsets(ctx, consumers...)
	rows, topics := []GroupRow{}, kadm.TopicsSet{}
	for _, g := range described {
		err := committed[g.Name].Err
		g.committed = committed[g.Name].Fetched
		if g.Type == "share" {
			err = g.begins(ctx, c)
		}
		if err != nil {
			failed[g.Name] = err
			continue
		}
		topics.MergeTopics(g.places().Topics())
		rows = append(rows, g)
	}
	errs := Refusals(failed)
	if len(topics) > 0 {
		starts, err := c.ListStartOffsets(ctx, topics.Topics()...)
		ends, err2 := c.ListEndOffsets(ctx, topics.Topics()...)
		switch {
		case !Leaderless(err):
			errs = append(errs, Refusal("list offsets", err, ""))
		case !Leaderless(err2):
			errs = append(errs, Refusal("list offsets", err2, ""))
		case cmp.Or(err, err2) != nil:
			if ends, err = withLeaderless(ctx, c, warn, ends, topics.Topics()); err != nil {
				errs = append(errs, Refusal("list topics", err, ""))
			}
		}
		for i := range rows {
			rows[i].measure(starts, ends)
		}
	}
	return rows, cli.Together(errs)
}

// withLeaderless adds the partitions to a list of ends that are not in it for want of
// a leader, and says which these are.
func withLeaderless(ctx context.Context, c *kadm.Client, warn io.Writer, ends kadm.ListedOffsets, topics []string) (kadm.ListedOffsets, error) {
	details, err := c.ListTopics(ctx, topics...)
	if err != nil {
		return ends, err
	}
	all, without := kadm.ListedOffsets{}, []string(nil)
	for _, t := range details.Sorted() {
		all[t.Topic] = map[int32]kadm.ListedOffset{}
		maps.Copy(all[t.Topic], ends[t.Topic])
		for _, p := range t.Partitions.Sorted() {
			if _, told := ends.Lookup(t.Topic, p.Partition); !told {
				all[t.Topic][p.Partition] = kadm.ListedOffset{Err: kerr.LeaderNotAvailable}
				without = append(without, fmt.Sprintf("%s:%d", t.Topic, p.Partition))
			}
		}
	}
	if len(without) > 0 {
		fmt.Fprintln(warn, "warning: lag is unknown for partitions without a leader:", strings.Join(without, ", "))
	}
	return all, nil
}

// Refusals says of each group why it cannot be described.
func Refusals(failed map[string]error) (errs []error) {
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		errs = append(errs, Refusal("group "+name, failed[name], ""))
	}
	return errs
}

// begins asks where a share group begins in its partitions, and for its lag.
func (g *GroupRow) begins(ctx context.Context, c *kadm.Client) error {
	described, err := c.DescribeShareGroupOffsets(ctx, g.Name)
	if err != nil {
		return err
	}
	g.told, g.committed = described[g.Name].Offsets, kadm.OffsetResponses{}
	g.told.Each(func(o kadm.ShareOffset) {
		g.committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.StartOffset}, Err: o.Err})
	})
	return described[g.Name].Err
}

// places are the partitions that the group has or has committed, and the topics
// that its members want.
func (g *GroupRow) places() kadm.TopicsSet {
	all := g.committed.Partitions()
	for _, m := range g.Members {
		all.MergeTopics(m.topics)
		for topic, partitions := range m.Assigned {
			all.Add(topic, partitions...)
		}
	}
	return all
}

// measure says of each partition of the group's topics how far the group is behind.
func (g *GroupRow) measure(starts, ends kadm.ListedOffsets) {
	places := g.places()
	for topic := range places {
		for p := range ends[topic] {
			if p >= 0 { // -1 stands for a topic that is not there
				places.Add(topic, p)
			}
		}
	}
	for _, t := range places.Sorted() {
		for _, p := range t.Partitions {
			row := g.at(t.Topic, p, starts, ends)
			g.Total += max(row.Lag, 0)
			g.Lag = append(g.Lag, row)
		}
	}
}

func (g *GroupRow) at(topic string, p int32, starts, ends kadm.ListedOffsets) lagRow {
	row := lagRow{Topic: topic, Partition: p, Committed: -1, End: -1, Lag: -1}
	committed, ok := g.committed.Lookup(topic, p)
	if ok {
		row.Committed = committed.At
	}
	end, listed := ends.Lookup(topic, p)
	if !listed {
		end.Err = cmp.Or(ends[topic][-1].Err, errors.New("log end offset unknown"))
	}
	if err := cmp.Or(committed.Err, end.Err); err != nil {
		row.Error = err.Error()
	} else {
		row.End = end.Offset
		from := row.Committed
		if start, ok := starts.Lookup(topic, p); ok && from < 0 {
			from = start.Offset
		}
		row.Lag = max(end.Offset-max(from, 0), 0)
	}
	if g.Type == "share" { // what is done behind the start only the broker knows; members share partitions
		row.Lag = -1
		if o, ok := g.told.Lookup(topic, p); ok {
			row.Lag = o.Lag
		}
		return row
	}
	for _, m := range g.Members {
		if slices.Contains(m.Assigned[topic], p) {
			row.Member, row.Host, row.Client = m.ID, m.Host, m.Client
		}
	}
	return row
}

// PrintGroups prints the members, offsets and lag of the named groups.
func PrintGroups(cmd *cobra.Command, broker *BrokerFlags, form string, names []string) error {
	return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
		found, failed := Groups(ctx, c, cmd.ErrOrStderr(), names, true)
		if form == "json" {
			return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), found), failed)
		}
		for i, g := range found {
			if i > 0 {
				fmt.Fprintln(cmd.OutOrStdout())
			}
			if err := writeGroup(cmd.OutOrStdout(), g); err != nil {
				return err
			}
		}
		return failed
	})
}

func writeGroup(w io.Writer, g GroupRow) error {
	fmt.Fprintf(w, "%s group %s, %s, protocol %s, coordinator %d, %s, lag %d\n", g.Type, terminal.Escape(g.Name), g.State,
		terminal.Escape(cli.OrDash(g.Protocol)), g.Coordinator, cli.Plural(len(g.Members), "member"), g.Total)
	var rows [][]string
	for _, p := range g.Lag {
		row := []string{p.Topic, fmt.Sprint(p.Partition), Known(p.Committed), Known(p.End), Known(p.Lag)}
		if g.Type != "share" {
			row = append(row, cli.OrDash(p.Member), cli.OrDash(p.Host))
		}
		rows = append(rows, append(row, cli.OrDash(p.Error)))
	}
	if g.Type == "share" {
		return cli.Table(w, "TOPIC PARTITION START END LAG ERROR", rows)
	}
	return cli.Table(w, "TOPIC PARTITION COMMITTED END LAG MEMBER HOST ERROR", rows)
}

// Known is a number, or a dash for one that is not known.
func Known(n int64) string {
	if n < 0 {
		return "-"
	}
	return fmt.Sprint(n)
}
