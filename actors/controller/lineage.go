package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// The lineage and the fence are stored like drains, as configs of a kind of their own.
var (
	lineageResource   = Resource{inventory.Lineage, "generations"}
	fenceResource     = Resource{inventory.Lineage, "fence"}
	nextFenceResource = Resource{inventory.Lineage, "next-fence"}
)

// Lineage returns the cluster's generations.
func (i *Image) Lineage() (l lineage.Lineage) {
	if json.Unmarshal([]byte(i.configs[lineageResource]["list"]), &l) != nil {
		return lineage.Founded(i.ClusterID)
	}
	return l
}

// Fence returns what keeps the cluster from acting, if anything. It is cheap enough for every request.
func (i *Image) Fence() lineage.Fence { return fenceIn(i, fenceResource) }

// NextFence returns the one that waits for Fence to be lifted, if any.
func (i *Image) NextFence() lineage.Fence { return fenceIn(i, nextFenceResource) }

func fenceIn(i *Image, r Resource) lineage.Fence {
	values := i.configs[r]
	return lineage.Fence{Kind: lineage.FenceKind(values["kind"]), By: values["by"], Why: values["why"], Successor: values["successor"]}
}

// NewGeneration describes a branch.
type NewGeneration struct {
	// ID makes the request repeatable: it does nothing if the lineage has that generation. "": a random one.
	ID string
	// Parent is the lineage that it continues; nil: the cluster's own.
	Parent lineage.Lineage
	Cause  lineage.Cause
	// Branch is lineage.Generation.Branch.
	Branch time.Time
	// LastVersion is the highest version of a topology that is yet to be written.
	LastVersion int
	// Takeover sets lineage.Generation.Takeover, whatever the cause.
	Takeover bool
}

// BeginGeneration starts a generation, after which producer ids, schema ids and topology versions
// jump. If fence is not nil, it replaces the cluster's in the same change.
func (r Ref) BeginGeneration(ctx context.Context, g NewGeneration, fence *lineage.Fence) error {
	g.ID = cmp.Or(g.ID, rand.Text())
	return r.one(ctx, AlterLineage{Begin: &g, Fence: fence})
}

// AdoptLineage makes the cluster a copy of one with lineage l. fence is as for BeginGeneration.
func (r Ref) AdoptLineage(ctx context.Context, l lineage.Lineage, fence *lineage.Fence) error {
	return r.one(ctx, AlterLineage{Adopt: l, Fence: fence})
}

// SetFence replaces the cluster's fence; the zero Fence lifts it. See lineage.Fences.With.
func (r Ref) SetFence(ctx context.Context, f lineage.Fence) error {
	return r.one(ctx, AlterLineage{Fence: &f})
}

func (m *machine) alterLineage(q AlterLineage, in Input) []Result {
	switch {
	case q.Begin != nil && m.now().Lineage().Has(q.Begin.ID):
		return []Result{{}}
	case q.Begin != nil:
		m.branch(*q.Begin, in)
	case len(q.Adopt) > 0:
		m.setLineage(q.Adopt)
		m.advanceProducers(time.UnixMilli(in.Now).UnixMicro()) // the other cluster counts from the generation's start
	}
	if q.Fence != nil {
		m.setFence(*q.Fence)
	}
	return []Result{{}}
}

func (m *machine) branch(g NewGeneration, in Input) {
	own := m.now().Lineage()
	if len(g.Parent) == 0 {
		g.Parent = own
	}
	lastVersion := max(g.LastVersion, own.Current().FirstVersion)
	for name := range m.now().deployed {
		lastVersion = max(lastVersion, m.now().lastVersion(name))
	}
	next := g.Parent.Begin(g.ID, g.Cause, g.Branch, time.UnixMilli(in.Now), lastVersion)
	if g.Takeover {
		next[len(next)-1].Takeover = true
	}
	if g.Cause == lineage.Recovery {
		m.raiseGrowthFloors(in)
	}
	m.setLineage(next)
}

func (m *machine) setLineage(l lineage.Lineage) {
	m.stage(change{Configs: &configsSet{lineageResource, map[string]string{"list": string(mustJSON(l))}}})
	m.advanceProducers(l.Current().Micros())
}

func (m *machine) setFence(f lineage.Fence) {
	now := m.now()
	fences := lineage.Fences{Current: now.Fence(), Next: now.NextFence()}.With(f, now.Lineage())
	m.storeFence(fenceResource, fences.Current)
	m.storeFence(nextFenceResource, fences.Next)
}

func (m *machine) storeFence(r Resource, f lineage.Fence) {
	if f == fenceIn(m.now(), r) {
		return
	}
	set := &configsSet{Resource: r}
	if f.Set() {
		set.Values = map[string]string{"kind": string(f.Kind), "by": f.By, "why": f.Why, "successor": f.Successor}
	}
	m.stage(change{Configs: set})
}

// lastVersion is the newest version of a topology, or 0.
func (i *Image) lastVersion(name string) int {
	if list := i.deployed[name]; len(list) > 0 {
		return list[len(list)-1].Version
	}
	return 0
}
