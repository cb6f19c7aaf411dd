package ownership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// This file models the callers of the rule: two sites, their stores and the link between them.
// Every decision is the package's own.

const (
	tick   = 5 * time.Second
	period = 10 * time.Second
)

type directory struct {
	Claim
	sequence int64
	beat     Heartbeat
}

type bucket struct {
	dirs []*directory
	down bool
}

func (b *bucket) claims() (all []Claim) {
	for _, d := range b.dirs {
		all = append(all, d.Claim)
	}
	return all
}

func (b *bucket) dir(id tierstore.IncarnationID) *directory {
	if at := slices.IndexFunc(b.dirs, func(d *directory) bool { return d.Dir == id }); at >= 0 {
		return b.dirs[at]
	}
	return &directory{}
}

// disk is what a clone copies.
type disk struct {
	Self
	site  int
	fence lineage.Fence
	// source is the lineage that its link has last seen; nil without a link.
	source lineage.Lineage
}

// request is a command that waits for the owner's liveness.
type request struct {
	name   string
	force  bool
	rivals func(Claim) bool
	do     func()
}

type cluster struct {
	disk
	name                string
	up, serving, cutOff bool
	wrote               bool // a catalog, since its start
	request             *request
	watches             map[tierstore.IncarnationID]*Watch
	// writing counts the ticks for which it has been an owner that reaches its store.
	writing int
}

func (c *cluster) owns() bool { return c.up && c.serving && !c.fence.Set() }

type world struct {
	*rand.Rand
	now       time.Time
	skew      [2]time.Duration
	buckets   [2]*bucket // may be one
	linkDown  bool
	clusters  []*cluster
	snapshots []disk
	ids       tierstore.IncarnationID
	oracle
}

func (w *world) clock(c *cluster) time.Time { return w.now.Add(w.skew[c.site]) }

// bucketOf is nil while c cannot reach it.
func (w *world) bucketOf(c *cluster) *bucket {
	if b := w.buckets[c.site]; !b.down && !c.cutOff {
		return b
	}
	return nil
}

// linked reports whether the link of from reaches to.
func (w *world) linked(from, to *cluster) bool {
	return !w.linkDown && from.up && to.up && from.site != to.site && from.source != nil
}

func (w *world) add(d disk, disks Disks) *cluster {
	c := &cluster{disk: d, name: fmt.Sprint([]string{"east", "west"}[d.site], len(w.clusters))}
	w.clusters = append(w.clusters, c)
	c.start(disks)
	return c
}

func (c *cluster) start(disks Disks) {
	c.up, c.serving, c.wrote = true, false, false
	c.request, c.watches = nil, nil
	c.Disks = disks
}

func (w *world) watch(c *cluster, d *directory) Liveness {
	if c.watches == nil {
		c.watches = map[tierstore.IncarnationID]*Watch{}
	}
	if c.watches[d.Dir] == nil {
		c.watches[d.Dir] = &Watch{}
	}
	return c.watches[d.Dir].Step(d.beat, w.clock(c))
}

func (w *world) setFence(c *cluster, f lineage.Fence) {
	w.fenced(c)
	c.fence, c.request, c.watches = f, nil, nil
}

func (w *world) branch(c *cluster, parent lineage.Lineage, cause lineage.Cause) {
	w.ids++
	c.Lineage = parent.Begin(w.ids.String(), cause, time.Time{}, w.clock(c), 0)
}

// newDirectory has c replace all copies of its site.
func (w *world) newDirectory(c *cluster) {
	b, replaced := w.buckets[c.site], c.Dirs()
	for _, d := range b.dirs {
		if c.SameSite(d.Claim) {
			replaced = append(replaced, d.Dirs()...)
		}
	}
	w.ids++
	c.Dir, c.Replaces = w.ids, slices.Compact(slices.Sorted(slices.Values(replaced)))
	b.dirs = append(b.dirs, &directory{Claim: c.Claim, sequence: c.Sequence, beat: Heartbeat{At: w.clock(c), Period: period}})
	c.Disks, c.fence = Running, c.SuccessorFence(b.claims())
}

func (w *world) restore(c *cluster) *request {
	return &request{name: "restore", rivals: c.SameSite, do: func() {
		var newest *directory
		for _, d := range w.buckets[c.site].dirs {
			if c.SameSite(d.Claim) && (newest == nil || d.Supersedes(newest.Claim)) {
				newest = d
			}
		}
		c.Standby, c.Sequence = newest.Standby, newest.sequence
		if newest.Standby && c.source == nil {
			c.source = newest.Lineage
		}
		w.branch(c, newest.Lineage, lineage.Restore)
		w.newDirectory(c)
	}}
}

// step is one tick of a running cluster.
func (w *world) step(c *cluster) {
	w.hear(c)
	b := w.bucketOf(c)
	if b == nil {
		c.watches = nil
	}
	if c.request == nil && c.fence.Kind == lineage.Restoring {
		c.request = w.restore(c)
	}
	if c.request != nil {
		w.pursue(c, b)
	}
	switch {
	case b == nil:
		c.serving = true
	case !c.fence.Set():
		w.guard(c, b)
	case c.fence.By == ByLink && c.Disks <= Restarted && b.dir(c.Dir).sequence <= c.Sequence:
		b.dir(c.Dir).Fence = c.fence
	}
}

// hear passes the notices of links, and their answers.
func (w *world) hear(c *cluster) {
	for _, other := range w.clusters {
		if w.linked(c, other) && c.Standby && other.owns() && !other.Standby {
			c.source = other.Lineage
		}
		connected := w.linked(other, c) || w.linked(c, other)
		if connected && !c.fence.Set() && (Claim{Lineage: other.Lineage}).Supersedes(c.Claim) {
			w.setFence(c, Successor{Lineage: other.Lineage}.Fence())
		}
	}
}

func (w *world) guard(c *cluster, b *bucket) {
	d := b.dir(c.Dir)
	seen := Store{Claims: b.claims(), Sequence: d.sequence}
	if c.Disks == Remounted {
		seen.Writer = w.watch(c, d)
	}
	switch verdict := Decide(c.Self, seen); verdict.Action {
	case Wait:
	case CatchUp:
		w.setFence(c, lineage.Fence{Kind: lineage.Restoring, By: ByTier})
	case StopForWriter, StopForCopy:
		w.setFence(c, lineage.Fence{Kind: lineage.Superseded, By: ByTier})
	case StopForSite:
		w.setFence(c, verdict.Fence)
	case Write:
		w.writes(c)
		if changed := !c.wrote || w.IntN(20) == 0; changed || w.clock(c).Sub(d.beat.At) >= period {
			if changed {
				c.Sequence++
			}
			*d = directory{Claim: c.Claim, sequence: c.Sequence, beat: Heartbeat{At: w.clock(c), Period: period}}
		}
		c.Disks, c.wrote = Running, true
		c.serving = true
	}
}

// pursue takes a request one look further. b is nil in an outage.
func (w *world) pursue(c *cluster, b *bucket) {
	q, owner := c.request, Gone
	betweenSites := q.name == "failover" || q.name == "unfence"
	if b == nil && !betweenSites {
		return
	}
	if b != nil {
		for _, d := range b.dirs {
			if !q.rivals(d.Claim) || !d.Current(b.claims()) {
				continue
			}
			if is := w.watch(c, d); is != Gone && owner != Alive {
				owner = is
			}
		}
	}
	for _, other := range w.clusters {
		if betweenSites && (w.linked(c, other) || w.linked(other, c)) && other.owns() && !other.Standby {
			owner = Alive
		}
	}
	switch {
	case MayDisplace(owner, q.force):
		c.request, c.watches, c.wrote = nil, nil, false
		q.do()
		w.tookOver(c, q.name, q.force)
	case owner == Alive:
		c.request, c.watches = nil, nil
		w.note(c, "refused "+q.name)
		if c.fence.Kind == lineage.Restoring {
			c.fence.Kind = lineage.Superseded
		}
	}
}
