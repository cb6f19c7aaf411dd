package standby

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// This file decides whether a cluster is still the primary. It does no I/O.

const (
	// contactWait bounds how long a start waits for a standby that the cluster has heard from, and
	// possibleWait for one that it may have.
	contactWait  = 10 * time.Second
	possibleWait = 2 * time.Second
)

// supersedes reports whether a primary with the lineage ours must stop for theirs.
func supersedes(theirs, ours lineage.Lineage) bool {
	return ownership.Claim{Lineage: theirs}.Supersedes(ownership.Claim{Lineage: ours})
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

// fenceFor reports whether a notice calls for a fence, and returns that.
func (st standing) fenceFor(n linkmeta.Notice) (lineage.Fence, bool) {
	fence := ownership.Successor{Lineage: n.Lineage, Link: n.Link, Address: n.Address, Following: !n.Promoted}.Fence()
	fromStore := st.fence != fence && st.fence == ownership.Successor{Lineage: n.Lineage}.Fence() // that lacks the address
	told := st.fence.By == ownership.ByLink && !fromStore || st.nextFence.Successor == fence.Successor
	return fence, !told && !st.standby && st.fence.Kind != lineage.Rehearsal && supersedes(n.Lineage, st.lineage)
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
