// Package ownership is the rule for which copy of a cluster may write.
//
// Copies come from clones of disks, restores and standbys. Each states a Claim, in the tier's store
// and over its links. The rule has three parts:
//
//   - A copy stops for a claim that supersedes its own (Claim.Supersedes).
//   - It makes a new claim only if the owner is gone, or the operator forces it (MayDisplace).
//   - Disks that may be a clone do not inherit the claim that is on them (Decide).
//
// The package does no I/O, and reads no clock.
package ownership

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// Claim is what a copy of a cluster says of itself. Of two claims, at most one supersedes the other.
type Claim struct {
	// Lineage is empty if it is unknown.
	Lineage lineage.Lineage `json:"lineage"`
	// Standby says that it follows a primary, and so owns only its directory.
	Standby bool `json:"standby,omitempty"`
	// Fence is set once it has learned that another cluster is the primary.
	Fence lineage.Fence `json:"fence,omitzero"`

	// Dir is its directory in the store; 0 if it has none, or the claim has come over a link.
	Dir tierstore.IncarnationID `json:"-"`
	// Replaces has the directories of all copies that it knew when it began Dir. The lineage cannot
	// say that: it has no siblings, and a standby shares it with its primary.
	Replaces []tierstore.IncarnationID `json:"-"`
}

// Dirs returns Dir and Replaces.
func (c Claim) Dirs() []tierstore.IncarnationID { return append(slices.Clone(c.Replaces), c.Dir) }

func (c Claim) replaces(other Claim) bool { return slices.Contains(c.Replaces, other.Dir) }

// SameSite reports whether one was cloned or restored from the other, or both from a third.
// A primary and its standby are two sites. stored is a claim in the store.
func (c Claim) SameSite(stored Claim) bool {
	if c.Dir == 0 { // its disks are from before the cluster had a tier
		return c.Competes(stored) && LastTakeover(c.Lineage).ID == LastTakeover(stored.Lineage).ID
	}
	shared := func(dir tierstore.IncarnationID) bool {
		return dir == stored.Dir || slices.Contains(stored.Replaces, dir)
	}
	return shared(c.Dir) || slices.ContainsFunc(c.Replaces, shared)
}

// Competes reports whether both want to be the primary of one cluster.
func (c Claim) Competes(other Claim) bool {
	return !c.Standby && !other.Standby && c.Lineage.Compare(other.Lineage) != lineage.Unrelated
}

// Supersedes reports whether other must stop for c.
func (c Claim) Supersedes(other Claim) bool {
	inStore := c.Dir != 0
	switch {
	case c.replaces(other):
		return true
	case other.replaces(c), inStore && c.Dir == other.Dir:
		return false
	case inStore && other.Dir != 0 && c.SameSite(other): // they were restored at the same time
		return len(other.Lineage) > 0 && c.Lineage.Current().Began.After(other.Lineage.Current().Began)
	}
	// Between sites a restore does not count, or an old backup would win.
	takeover := LastTakeover(c.Lineage)
	if inStore && !takeover.Takeover { // without a recorded takeover both sites may be in use, so neither is stopped
		return false
	}
	return c.Competes(other) && takeover.Began.After(LastTakeover(other.Lineage).Began)
}

// Current reports whether none of all supersedes c. Only such a copy can be a live owner.
func (c Claim) Current(all []Claim) bool {
	return !slices.ContainsFunc(all, func(other Claim) bool { return other.Supersedes(c) })
}

// LastTakeover returns the last generation in which another site became the primary, or the zero one.
func LastTakeover(l lineage.Lineage) lineage.Generation {
	for _, g := range slices.Backward(l) {
		if g.Takeover || g.Cause.ByStandby() {
			return g
		}
	}
	return lineage.Generation{}
}

// The values of lineage.Fence.By.
const (
	// ByTier is a fence for a copy of the same site. A restore or a take-over lifts it.
	ByTier = "tier"
	// ByLink is a fence for another site. A failback or an unfence lifts it.
	ByLink = "link"
)

// Successor is another site that has become the primary.
type Successor struct {
	Lineage lineage.Lineage
	// Link and Address are for the operator, and may be unknown.
	Link, Address string
	// Following says that it only knows of the takeover, and is a standby itself.
	Following bool
}

// Fence is that of a cluster which s has superseded.
func (s Successor) Fence() lineage.Fence {
	takeover := LastTakeover(s.Lineage)
	who, link := "the standby", cmp.Or(s.Link, "LINK")
	steps := fmt.Sprintf("sluice link reverse %.64s --from %.260s here", link, cmp.Or(s.Address, "HOST:PORT"))
	if s.Address != "" {
		who += fmt.Sprintf(" at %.260s", s.Address)
	}
	if s.Following {
		steps = fmt.Sprintf("sluice link failover %.64s there, and then %s", link, steps)
	}
	why := fmt.Sprintf("%s has %s and all records since, which this cluster lacks; run %s, which saves the records that only this cluster has; "+
		"to give that standby up, stop it, and run sluice cluster unfence --accept-loss", who, takeover, steps)
	if takeover.Cause == lineage.Recovery {
		why = fmt.Sprintf("the other site was unfenced, and is the primary since %s; copy the records that you need from here, "+
			"and make a new standby on empty disks; to give that site up, stop it, and run sluice cluster unfence --accept-loss", takeover)
	}
	return lineage.Fence{Kind: lineage.Superseded, By: ByLink, Why: servertext.OneLine(why), Successor: takeover.ID}
}

// SuccessorFence returns the fence that other sites call for, or none. stored are the claims in the store.
func (c Claim) SuccessorFence(stored []Claim) lineage.Fence {
	for _, other := range stored {
		switch {
		case !c.SameSite(other):
			if other.Supersedes(c) {
				return Successor{Lineage: other.Lineage}.Fence()
			}
		case other.Fence.Set() && c.Competes(other) && !LastTakeover(c.Lineage).Began.After(LastTakeover(other.Lineage).Began):
			return other.Fence // the successor may use another store
		}
	}
	return lineage.Fence{}
}
