// Package actortree pages, searches and folds a node's actors, of which there may be tens of
// thousands. Actors are nested by their paths; a level that is no actor, such as a topic's
// partitions, becomes a folder.
package actortree

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
)

const (
	digits = "0123456789"
	// agentsUnfolded is up to how many actors of agents are all shown at first.
	agentsUnfolded = 40
)

// ActorRow is an actor or a folder. In the tree its numbers include everything below it, and its
// failure is the latest of them; in a search they are its own.
type ActorRow struct {
	Path        string      `json:"path"`
	Name        string      `json:"name"`
	Depth       int         `json:"depth"`
	Kind        string      `json:"kind,omitempty"` // "" for a folder
	State       agent.State `json:"state,omitempty"`
	Reason      string      `json:"reason,omitempty"`
	Below       int         `json:"below"`   // actors
	Failing     int         `json:"failing"` // in BACKOFF or FAILED
	Mailbox     int         `json:"mailbox"`
	Messages    int64       `json:"messages"`
	BusySeconds float64     `json:"busySeconds"`
	Restarts    int64       `json:"restarts"`
	Failure     string      `json:"failure,omitempty"`
	FailedAt    time.Time   `json:"failedAt,omitzero"`
}

// Tree is a node's actors at one moment. It does not change.
type Tree struct {
	root   *node
	actors []ActorRow
}

type node struct {
	ActorRow // with the sums
	children []*node
}

// New builds the tree of actors, whose Path, Kind, State, Reason, numbers and failure are set.
func New(actors []ActorRow) *Tree {
	t := &Tree{root: &node{ActorRow: ActorRow{Depth: -1}}, actors: actors}
	byPath := make(map[string]*node, len(actors)+len(actors)/8)
	byPath[""] = t.root
	var find func(path string) *node
	find = func(path string) *node {
		n := byPath[path]
		if n == nil {
			slash := strings.LastIndexByte(path, '/')
			parent := find(parentOf(path))
			n = &node{ActorRow: ActorRow{Path: path, Name: path[slash+1:], Depth: parent.Depth + 1}}
			byPath[path], parent.children = n, append(parent.children, n)
		}
		return n
	}
	for i := range actors {
		a := &actors[i]
		if a.State == agent.Backoff || a.State == agent.Failed {
			a.Failing = 1
		}
		n := find(a.Path)
		a.Name = n.Name
		depth := n.Depth
		n.ActorRow = *a
		n.Depth = depth
	}
	t.root.sum()
	return t
}

// parentOf returns "" at the top. The partitions of a topic share the folder TOPIC-*.
func parentOf(path string) string {
	if stem := strings.TrimRight(path, digits); stem != path && strings.HasSuffix(stem, "-") && strings.HasPrefix(path, "broker/partition/") {
		return stem + "*"
	}
	return path[:max(strings.LastIndexByte(path, '/'), 0)]
}

func (n *node) sum() {
	slices.SortFunc(n.children, func(a, b *node) int { return compareNames(a.Name, b.Name) })
	for _, c := range n.children {
		c.sum()
		n.Below, n.Failing, n.Mailbox = n.Below+c.Below, n.Failing+c.Failing, n.Mailbox+c.Mailbox
		n.Messages, n.BusySeconds, n.Restarts = n.Messages+c.Messages, n.BusySeconds+c.BusySeconds, n.Restarts+c.Restarts
		if c.Kind != "" {
			n.Below++
		}
		if c.Failure != "" && (n.Failure == "" || c.FailedAt.After(n.FailedAt)) {
			n.Failure, n.FailedAt = c.Failure, c.FailedAt
		}
	}
}

// compareNames puts 2 before 10, and orders-2 before orders-10.
func compareNames(a, b string) int {
	a, b = strings.TrimSuffix(a, "-*"), strings.TrimSuffix(b, "-*")
	stemA, stemB := strings.TrimRight(a, digits), strings.TrimRight(b, digits)
	return cmp.Or(strings.Compare(stemA, stemB), cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// Total sums up all actors; Below is their number.
func (t *Tree) Total() ActorRow { return t.root.ActorRow }

// FirstOpen are the paths to unfold for a new viewer: the top, a few agents, and what leads to reveal.
func (t *Tree) FirstOpen(reveal string) (open []string) {
	var all func(*node)
	all = func(n *node) {
		if len(n.children) > 0 {
			open = append(open, n.Path)
		}
		for _, c := range n.children {
			all(c)
		}
	}
	for _, top := range t.root.children {
		if top.Path == "agent" && top.Below <= agentsUnfolded {
			all(top)
		} else {
			open = append(open, top.Path)
		}
	}
	for path := parentOf(reveal); path != ""; path = parentOf(path) {
		if !slices.Contains(open, path) {
			open = append(open, path)
		}
	}
	return open
}

// Unfold lists the rows that are visible with these paths open, parents first.
func (t *Tree) Unfold(open []string) []*ActorRow {
	isOpen := make(map[string]bool, len(open))
	for _, path := range open {
		isOpen[path] = true
	}
	var rows []*ActorRow
	var add func(*node)
	add = func(parent *node) {
		for _, n := range parent.children {
			if rows = append(rows, &n.ActorRow); isOpen[n.Path] {
				add(n)
			}
		}
	}
	add(t.root)
	return rows
}

// Orders are the keys that Search sorts by, the greatest first.
var Orders = map[string]func(a, b *ActorRow) int{
	"mailbox":  func(a, b *ActorRow) int { return cmp.Compare(b.Mailbox, a.Mailbox) },
	"restarts": func(a, b *ActorRow) int { return cmp.Compare(b.Restarts, a.Restarts) },
	"messages": func(a, b *ActorRow) int { return cmp.Compare(b.Messages, a.Messages) },
	"busy":     func(a, b *ActorRow) int { return cmp.Compare(b.BusySeconds, a.BusySeconds) },
}

// Search lists the actors whose path contains text, in any case; with failed, only those
// that have failed at some time. They are sorted by a key of Orders, and then by path.
func (t *Tree) Search(text string, failed bool, order string) []*ActorRow {
	text = strings.ToLower(text)
	var found []*ActorRow
	for i := range t.actors {
		a := &t.actors[i]
		if (!failed || a.Failing > 0 || a.Restarts > 0 || a.Failure != "") && strings.Contains(strings.ToLower(a.Path), text) {
			found = append(found, a)
		}
	}
	first := Orders[order]
	slices.SortFunc(found, func(a, b *ActorRow) int {
		if first != nil {
			if c := first(a, b); c != 0 {
				return c
			}
		}
		return compareNames(a.Path, b.Path)
	})
	return found
}
