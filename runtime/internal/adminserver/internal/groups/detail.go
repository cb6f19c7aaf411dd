// Package groups serves the admin API's routes for consumer groups: the list, one group, the
// history of its lag, and offset resets. Offsets and lag come from the cluster's snapshot;
// changes go through the Kafka API as the caller.
package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
)

const (
	// lookupsMax bounds the timestamps that one request reads from disks.
	lookupsMax = 500
	// askTimeout bounds the wait for a coordinator, and for the leaders.
	askTimeout = 2 * time.Second
)

// GroupDetail is one group, with a page each of its partitions and its members.
type GroupDetail struct {
	Name           string                      `json:"name"`
	Type           string                      `json:"type"`
	State          string                      `json:"state"`
	Assignor       string                      `json:"assignor,omitempty"`
	Coordinator    string                      `json:"coordinator"`
	CoordinatorID  int32                       `json:"coordinatorId"`
	Topics         []string                    `json:"topics"`
	Lag            int64                       `json:"lag"`
	LagSeconds     float64                     `json:"lagSeconds"`
	Unknown        int                         `json:"unknown"`
	Uncommitted    int                         `json:"uncommitted"`
	MemberCount    int                         `json:"memberCount"`
	PartitionCount int                         `json:"partitionCount"`
	Partitions     paging.Page[GroupPartition] `json:"partitions"`
	Members        paging.Page[GroupMember]    `json:"members"`
	Warning        string                      `json:"warning,omitempty"`
	Stalled        bool                        `json:"stalled,omitempty"`
	// NotReady says why a streams group cannot work, and what to do.
	NotReady string `json:"notReady,omitempty"`
}

// GroupPartition is a group's position in a partition. -1 is none, or unknown.
type GroupPartition struct {
	Topic      string  `json:"topic"`
	Partition  int32   `json:"partition"`
	Committed  int64   `json:"committed,string"`
	End        int64   `json:"end,string"`
	Lag        int64   `json:"lag"`
	LagSeconds float64 `json:"lagSeconds"`
	Member     string  `json:"member,omitempty"`
	Client     string  `json:"client,omitempty"`
	Host       string  `json:"host,omitempty"`
}

// GroupMember is a consumer in a group.
type GroupMember struct {
	ID       string             `json:"id"`
	Instance string             `json:"instance,omitempty"`
	Client   string             `json:"client"`
	Host     string             `json:"host"`
	Assigned map[string][]int32 `json:"assigned"`
}

var partitionOrders = paging.Orders[GroupPartition]{
	"topic":   func(a, b GroupPartition) int { return cmp.Compare(a.Topic, b.Topic) },
	"lag":     func(a, b GroupPartition) int { return cmp.Compare(a.Lag, b.Lag) },
	"seconds": func(a, b GroupPartition) int { return cmp.Compare(a.LagSeconds, b.LagSeconds) },
}

// DetailQuery selects a group, and the pages of its partitions and members.
type DetailQuery struct {
	Name                string
	partitions, members paging.Query
}

// ParseDetailQuery reads the parameters of paging.Parse, name and memberOffset.
func ParseDetailQuery(v url.Values) (DetailQuery, error) {
	page, err := paging.Parse(v, partitionOrders)
	offset, bad := paging.Offset(v, "memberOffset")
	return DetailQuery{v.Get("name"), page, paging.Query{Text: page.Text, Offset: offset, Limit: page.Limit}}, cmp.Or(err, bad)
}

// TimesAt is broker.LagReader.TimesAt.
type TimesAt func(ctx context.Context, ids []partition.ID, from []int64) []int64

// Describe joins a group's offsets in s with the members that its coordinator names. If that
// does not answer, the rest is still returned, with a warning.
func Describe(ctx context.Context, c *kgo.Client, s *clusterstate.Snapshot, timesAt TimesAt, q DetailQuery) (GroupDetail, error) {
	limited, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	live, err := kafkaadmin.DescribeGroup(limited, c, q.Name)
	g, listed := s.Group(q.Name)
	if errors.Is(err, kerr.GroupIDNotFound) || err != nil && !listed {
		return GroupDetail{}, explain(q.Name, err, "Describe")
	}
	if !listed { // it is younger than the snapshot
		g = new(clusterstate.Group)
	}
	d := GroupDetail{
		Name: q.Name, Type: live.Type, State: live.State, Assignor: live.Protocol, CoordinatorID: live.Coordinator,
		MemberCount: len(live.Members), Topics: append([]string{}, g.Topics...), Warning: g.Reason,
	}
	if g.Stalled { // its reason does not make the statistics stale
		d.Stalled, d.Warning = len(live.Members) == 0, ""
	}
	if g.NotReady {
		d.NotReady, d.Warning = g.Reason, ""
	}
	if err != nil {
		d.Type, d.State, d.MemberCount, d.Coordinator, d.CoordinatorID = g.Type, g.State, g.Members, g.Coordinator, -1
		d.Warning = cmp.Or(d.Warning, "its coordinator does not answer, so its members are not shown")
	}
	for _, n := range s.Nodes {
		if n.Number == brokerid.Node(d.CoordinatorID) {
			d.Coordinator = n.Name
		}
	}
	members := make([]GroupMember, len(live.Members))
	for i, m := range live.Members {
		maps.DeleteFunc(m.Assigned, func(topic string, _ []int32) bool { return s.Hides(topic) })
		members[i] = GroupMember{m.ID, m.Instance, m.Client, strings.TrimPrefix(m.Host, "/"), m.Assigned} // the slash is Java's
	}
	slices.SortFunc(members, func(a, b GroupMember) int { return cmp.Or(cmp.Compare(a.Client, b.Client), cmp.Compare(a.ID, b.ID)) })

	rows := d.positions(s, g)
	lookUpAges(ctx, rows, s.At, timesAt)
	d.sum(rows)
	if d.Type != "share" { // whose members share partitions
		assign(rows, members)
	}
	d.Partitions = paging.Select(rows, q.partitions, func(p GroupPartition) bool { return q.partitions.Matches(p.Topic, p.Member, p.Client, p.Host) }, partitionOrders)
	d.Members = paging.Select(members, q.members, func(m GroupMember) bool {
		return q.members.Matches(m.ID, m.Instance, m.Client, m.Host) || q.members.Matches(slices.Collect(maps.Keys(m.Assigned))...)
	}, nil)
	return d, nil
}

// positions lists every partition of the group's topics, and counts those without a lag.
func (d *GroupDetail) positions(s *clusterstate.Snapshot, g *clusterstate.Group) (rows []GroupPartition) {
	committed := make(map[partition.ID]*clusterstate.GroupOffset, len(g.Offsets))
	for i, o := range g.Offsets {
		committed[partition.ID{Topic: o.Topic, Index: o.Partition}] = &g.Offsets[i]
	}
	for _, name := range g.Topics {
		t, ok := s.Topic(name)
		if !ok {
			continue
		}
		for _, p := range t.Partitions {
			row := GroupPartition{Topic: name, Partition: p.Index, Committed: -1, End: -1, Lag: -1}
			if p.IsLed() {
				row.End = p.End
			}
			switch o := committed[partition.ID{Topic: name, Index: p.Index}]; {
			case o != nil && row.End >= 0:
				row.Committed, row.Lag, row.LagSeconds = o.Committed, o.Lag, o.LagSeconds
			case o != nil:
				row.Committed = o.Committed
				d.Unknown++
			case p.Records() > 0:
				d.Uncommitted++
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// lookUpAges replaces the snapshot's ages, which may be estimates, where the lag is greatest.
func lookUpAges(ctx context.Context, rows []GroupPartition, now time.Time, timesAt TimesAt) {
	var lagging []*GroupPartition
	for i := range rows {
		if rows[i].Lag > 0 {
			lagging = append(lagging, &rows[i])
		}
	}
	slices.SortFunc(lagging, func(a, b *GroupPartition) int { return cmp.Compare(b.Lag, a.Lag) })
	var ids []partition.ID
	var from []int64
	for _, p := range lagging[:min(len(lagging), lookupsMax)] {
		ids, from = append(ids, partition.ID{Topic: p.Topic, Index: p.Partition}), append(from, p.Committed)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for i, since := range timesAt(ctx, ids, from) {
		if since > 0 {
			lagging[i].LagSeconds = age(now, since)
		}
	}
}

func (d *GroupDetail) sum(rows []GroupPartition) {
	d.PartitionCount = len(rows)
	for _, p := range rows {
		d.Lag, d.LagSeconds = d.Lag+max(p.Lag, 0), max(d.LagSeconds, p.LagSeconds)
	}
	if d.Unknown > 0 {
		d.Lag = -1
	}
}

func assign(rows []GroupPartition, members []GroupMember) {
	owners := map[partition.ID]*GroupMember{}
	for i, m := range members {
		for topic, partitions := range m.Assigned {
			for _, p := range partitions {
				owners[partition.ID{Topic: topic, Index: p}] = &members[i]
			}
		}
	}
	for i, p := range rows {
		if m := owners[partition.ID{Topic: p.Topic, Index: p.Partition}]; m != nil {
			rows[i].Member, rows[i].Client, rows[i].Host = m.ID, m.Client, m.Host
		}
	}
}

// GroupSummary is a group in a list. Lag is -1 while that of a partition is unknown.
type GroupSummary struct {
	Name        string   `json:"name"`
	Type        string   `json:"type"`
	State       string   `json:"state"`
	Coordinator string   `json:"coordinator"`
	Members     int      `json:"members"`
	Topics      []string `json:"topics"`
	Lag         int64    `json:"lag"`
	LagSeconds  float64  `json:"lagSeconds"`
	Stalled     bool     `json:"stalled,omitempty"`
}

// GroupList is a page of the cluster's groups.
type GroupList struct {
	paging.Page[GroupSummary]
	All         int      `json:"all"`
	Unreachable []string `json:"unreachable,omitempty"`
}

var (
	listOrders = paging.Orders[GroupSummary]{
		"name":    func(a, b GroupSummary) int { return cmp.Compare(a.Name, b.Name) },
		"type":    func(a, b GroupSummary) int { return cmp.Compare(a.Type, b.Type) },
		"state":   func(a, b GroupSummary) int { return cmp.Compare(a.State, b.State) },
		"members": func(a, b GroupSummary) int { return cmp.Compare(a.Members, b.Members) },
		"lag":     func(a, b GroupSummary) int { return cmp.Compare(a.Lag, b.Lag) },
		"seconds": func(a, b GroupSummary) int { return cmp.Compare(a.LagSeconds, b.LagSeconds) },
	}
	listFilters = map[string]func(GroupSummary) bool{
		"":        func(GroupSummary) bool { return true },
		"active":  func(g GroupSummary) bool { return g.Members > 0 },
		"empty":   func(g GroupSummary) bool { return g.Members == 0 },
		"lagging": func(g GroupSummary) bool { return g.Lag != 0 },
	}
)

// ListQuery selects a page of groups.
type ListQuery struct {
	paging.Query
	only func(GroupSummary) bool
}

// ParseListQuery reads the parameters of paging.Parse, and only.
func ParseListQuery(v url.Values) (ListQuery, error) {
	page, err := paging.Parse(v, listOrders)
	q := ListQuery{page, listFilters[v.Get("only")]}
	if q.only == nil {
		err = fmt.Errorf("only=%.32q: want active, empty or lagging", v.Get("only"))
	}
	return q, err
}

// List returns q's page of the groups in s.
func List(s *clusterstate.Snapshot, q ListQuery) GroupList {
	all := make([]GroupSummary, len(s.Groups))
	for i := range s.Groups {
		g := &s.Groups[i]
		all[i] = GroupSummary{g.Name, g.Type, g.State, g.Coordinator, g.Members, g.Topics, g.Lag, g.LagSeconds, g.Stalled}
		if g.LagUnknown {
			all[i].Lag = -1
		}
	}
	match := func(g GroupSummary) bool { return q.only(g) && (q.Matches(g.Name) || q.Matches(g.Topics...)) }
	list := GroupList{Page: paging.Select(all, q.Query, match, listOrders), All: len(all)}
	for _, n := range s.Nodes {
		if !n.Reporting {
			list.Unreachable = append(list.Unreachable, n.Name)
		}
	}
	return list
}
