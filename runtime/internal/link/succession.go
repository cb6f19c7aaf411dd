package link

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/servertext"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// This file decides whether a cluster is still the primary. It does no I/O.

// fencedByLink is lineage.Fence.By.
const fencedByLink = "link"

const (
	// contactWait bounds how long a start waits for a standby that the cluster has heard from, and
	// possibleWait for one that it may have.
	contactWait  = 10 * time.Second
	possibleWait = 2 * time.Second
)

// lastTakeover returns the last generation that a standby has begun, or the zero one.
func lastTakeover(l lineage.Lineage) lineage.Generation {
	for _, g := range slices.Backward(l) {
		if g.Cause == lineage.Failover || g.Cause == lineage.Promotion {
			return g
		}
	}
	return lineage.Generation{}
}

// supersedes reports whether theirs has a later takeover than ours. It never holds both ways.
// Restores do not count, or an old backup would win over the successor.
func supersedes(theirs, ours lineage.Lineage) bool {
	return theirs.Compare(ours) != lineage.Unrelated && lastTakeover(theirs).Began.After(lastTakeover(ours).Began)
}

// standing is what a cluster knows of its own role.
type standing struct {
	lineage   lineage.Lineage
	fence     lineage.Fence
	nextFence lineage.Fence
	standby   bool                        // it follows a primary
	contacts  map[string]linkmeta.Contact // by cluster id
	// mayHaveStandby says that it has allowed one, or was just restored and may have forgotten one.
	mayHaveStandby bool
}

// acts reports whether the cluster acts as the primary, or is about to.
func (st standing) acts() bool {
	return !st.standby && (!st.fence.Set() || st.fence.Kind == lineage.Restoring)
}

// fenceFor returns the fence that a notice calls for, if any.
func (st standing) fenceFor(n linkmeta.Notice) (lineage.Fence, bool) {
	successor := lastTakeover(n.Lineage)
	told := st.fence.By == fencedByLink || st.nextFence.Successor == successor.ID
	if told || st.standby || st.fence.Kind == lineage.Rehearsal || !supersedes(n.Lineage, st.lineage) {
		return lineage.Fence{}, false
	}
	address := cmp.Or(n.Address, "HOST:PORT")
	steps := fmt.Sprintf("sluice link reverse %.64s --from %.260s here", n.Link, address)
	if !n.Promoted {
		steps = fmt.Sprintf("sluice link failover %.64s there, and then %s", n.Link, steps)
	}
	why := fmt.Sprintf("the standby at %.260s has %s and all records since, which this cluster lacks; run %s, which saves the records that only this cluster has; "+
		"to give that standby up, stop it or delete its link, and run sluice cluster unfence --accept-loss",
		address, successor, steps)
	return lineage.Fence{Kind: lineage.Superseded, By: fencedByLink, Why: servertext.OneLine(why), Successor: successor.ID}, true
}

// startWait returns how long after its start a node may still wait for a notice, and the contacts
// that it has not heard from.
func (st standing) startWait(heard map[string]heardNotice) (limit time.Duration, missing []string) {
	if !st.acts() {
		return 0, nil
	}
	if st.mayHaveStandby && len(heard) == 0 {
		limit = possibleWait
	}
	for cluster, contact := range st.contacts {
		switch _, ok := heard[cluster]; {
		case ok:
		case contact.Silent:
			limit = max(limit, possibleWait)
		default:
			limit = contactWait
			missing = append(missing, cluster)
		}
	}
	return limit, missing
}

// heardNotice is the last notice of a standby that a node has acted on.
type heardNotice struct {
	linkmeta.Notice
	at time.Time
}

// warning tells of a standby that is ahead. That is no reason for a fence: nobody else takes
// writes, and the operator may have gone back on purpose.
func (h heardNotice) warning(now time.Time) string {
	if !h.Ahead || now.Sub(h.at) > contactWait {
		return ""
	}
	return servertext.OneLine(fmt.Sprintf("the standby at %.260s has newer state that this cluster has lost; see sluice link status %.64s there", h.Address, h.Link))
}
