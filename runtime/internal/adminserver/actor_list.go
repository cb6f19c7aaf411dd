package adminserver

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/actortree"
)

const (
	actorPageDefault = 100
	actorPageMax     = 1000
	actorPathMax     = 1024
	// A node's tree is shared for actorsMinAge, and for actorsAgeEach for each actor if that is longer.
	actorsMinAge  = 500 * time.Millisecond
	actorsAgeEach = 250 * time.Microsecond
)

// actorPage is a page of a node's actors.
type actorPage struct {
	Node       string               `json:"node"`
	AllowChaos bool                 `json:"allowChaos"`
	Sum        actortree.ActorRow   `json:"sum"`
	Total      int                  `json:"total"`
	Offset     int                  `json:"offset"`
	Open       []string             `json:"open"`
	Rows       []actortree.ActorRow `json:"rows"`
	Selected   *admin.ActorNode     `json:"selected,omitempty"`
}

// actorCache shares a node's actor tree among viewers.
type actorCache struct {
	mu      sync.Mutex
	view    *actorView
	expires time.Time
}

type actorView struct {
	root       admin.ActorNode
	tree       *actortree.Tree
	actors     int
	allowChaos bool
}

func (c *actorCache) get(n Actors, details Reporter) *actorView {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.expires) {
		return c.view
	}
	c.view = newActorView(n.ActorTree(), details.Details().AllowChaos)
	c.expires = time.Now().Add(max(actorsMinAge, time.Duration(c.view.actors)*actorsAgeEach))
	return c.view
}

func newActorView(root admin.ActorNode, allowChaos bool) *actorView {
	view := &actorView{root: root, allowChaos: allowChaos}
	var rows []actortree.ActorRow
	view.root.Walk(func(a admin.ActorNode, depth int) {
		if depth > 0 {
			rows = append(rows, actortree.ActorRow{
				Path: a.Path, Kind: a.Kind, State: a.State, Reason: a.Reason, Mailbox: a.Mailbox, Messages: a.Messages,
				BusySeconds: a.BusySeconds, Restarts: a.Restarts, Failure: a.Failure, FailedAt: a.FailedAt,
			})
		}
	})
	view.tree, view.actors = actortree.New(rows), len(rows)
	return view
}

func (c *actorCache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view, c.expires = nil, time.Time{}
}

func (s *Server) actorList(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	limit, ok := numberParameter(w, r, "limit", actorPageDefault, actorPageMax)
	if !ok {
		return
	}
	offset, ok := numberParameter(w, r, "offset", 0, math.MaxInt32)
	if !ok {
		return
	}
	order := q.Get("sort")
	if order != "" && actortree.Orders[order] == nil {
		refuse(w, http.StatusBadRequest, fmt.Errorf("sort=%.32q: want one of %v", order, slices.Sorted(maps.Keys(actortree.Orders))))
		return
	}
	if len(q.Get("path")) > actorPathMax {
		refuse(w, http.StatusBadRequest, fmt.Errorf("path: want at most %d bytes", actorPathMax))
		return
	}
	view := s.actorCache.get(s.o.Actors, s.o.Reporter)
	if filter := namesFor(w); filter != nil { // before the search, which would confirm a guess
		view = newActorView(visibleActors(view.root, filter), view.allowChaos)
	}
	open := q["open"]
	if open == nil {
		open = view.tree.FirstOpen(q.Get("path"))
	}
	var rows []*actortree.ActorRow
	if failed := q.Get("failed") == "true"; failed || order != "" || q.Get("filter") != "" {
		rows = view.tree.Search(q.Get("filter"), failed, order)
	} else {
		rows = view.tree.Unfold(open)
	}
	page := actorPage{Node: view.root.Name, AllowChaos: view.allowChaos, Sum: view.tree.Total(), Total: len(rows), Open: open, Rows: []actortree.ActorRow{}}
	if path := q.Get("path"); path != "" {
		if found, ok := view.root.Find(path); ok {
			found.Children, page.Selected = nil, &found
		}
		if at := slices.IndexFunc(rows, func(r *actortree.ActorRow) bool { return r.Path == path }); at >= 0 && !q.Has("offset") {
			offset = at - at%max(limit, 1)
		}
	}
	if last := max(len(rows)-1, 0); offset > last { // the list has shrunk
		offset = last - last%max(limit, 1)
	}
	page.Offset = offset
	for _, row := range rows[offset:min(offset+limit, len(rows))] {
		page.Rows = append(page.Rows, *row)
	}
	answer(w, http.StatusOK, page)
}
