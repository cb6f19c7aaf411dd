package ownership

import (
	"cmp"
	"fmt"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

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
