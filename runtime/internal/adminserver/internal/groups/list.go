// Package groups serves the admin API's routes for consumer groups: the list, one group, the
// history of its lag, and offset resets. Offsets and lag come from the cluster's snapshot;
// changes go through the Kafka API as the caller.
package groups

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
)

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
