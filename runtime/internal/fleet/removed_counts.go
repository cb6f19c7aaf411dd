package fleet

import (
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// maxRecentlyRemoved is for how many removed hosts a token keeps separate counts.
	maxRecentlyRemoved = 50
	// maxRemovedShown bounds RemovedHosts.Recent.
	maxRemovedShown = 20
)

// removedCounts are the last counts of a token's removed hosts. Each host is in either Recent or Older.
type removedCounts struct {
	// Recent, the oldest first, are kept apart because a host that joins again brings its counts back.
	Recent []removedHost      `json:"recent,omitempty"`
	Older  admin.RemovedHosts `json:"older,omitzero"`
}

type removedHost struct {
	admin.RemovedHost
	ID     string           `json:"id"` // see removalIDLength
	Ledger agent.Ledger     `json:"ledger"`
	Topics map[string]int64 `json:"topics,omitempty"`
}

// with adds a host. What it held is unaccounted from now on.
func (c removedCounts) with(digest string, last admin.FleetHost, now time.Time) removedCounts {
	h := removedHost{
		RemovedHost: admin.RemovedHost{Name: last.Name, Removed: now, Stayed: last.Ledger.Held, DeadLetters: last.DeadLetters, UnreadBytes: last.UnreadBytes, Unreported: last.LastSeen.IsZero()},
		ID:          digest[:removalIDLength], Ledger: last.Ledger, Topics: countsOf(last.HostSummary).Topics,
	}
	h.Ledger.Held = 0
	h.Ledger.Settle()
	c.Recent = append(slices.Clone(c.Recent), h)
	if len(c.Recent) > maxRecentlyRemoved {
		// Hosts with events stay longest: they are the ones that somebody may start again.
		oldest := max(slices.IndexFunc(c.Recent, removedHost.isEmpty), 0)
		addRemoved(&c.Older, c.Recent[oldest].sum())
		c.Recent = slices.Delete(c.Recent, oldest, oldest+1)
	}
	return c
}

// without takes out a host that has joined again, and reports whether it was there.
func (c removedCounts) without(digests []string) (_ removedCounts, found bool) {
	at := slices.IndexFunc(c.Recent, func(h removedHost) bool {
		return slices.ContainsFunc(digests, func(digest string) bool { return strings.HasPrefix(digest, h.ID) })
	})
	if at >= 0 {
		c.Recent = slices.Delete(slices.Clone(c.Recent), at, at+1)
	}
	return c, at >= 0
}

func (h removedHost) isEmpty() bool { return h.Stayed+h.DeadLetters+h.UnreadBytes == 0 }

func (h removedHost) sum() admin.RemovedHosts {
	sum := admin.RemovedHosts{Hosts: 1, Stayed: h.Stayed, DeadLetters: h.DeadLetters, UnreadBytes: h.UnreadBytes, Ledger: h.Ledger, Topics: h.Topics}
	if h.Unreported {
		sum.Unreported = 1
	}
	return sum
}

// addRemoved adds the counts of o to r, except Recent.
func addRemoved(r *admin.RemovedHosts, o admin.RemovedHosts) {
	r.Hosts += o.Hosts
	r.Unreported += o.Unreported
	r.Stayed += o.Stayed
	r.DeadLetters += o.DeadLetters
	r.UnreadBytes += o.UnreadBytes
	r.Ledger.Add(o.Ledger)
	r.Topics = sumTopics(MaxComponents, r.Topics, o.Topics)
}

// removedHosts sums the counts of all tokens.
func (r *Registry) removedHosts(image *controller.Image) (sum admin.RemovedHosts) {
	for _, token := range r.tokens.all(image) {
		counts := token.value.RemovedCounts
		if counts.Older.Hosts > 0 {
			addRemoved(&sum, counts.Older)
		}
		for _, h := range counts.Recent {
			addRemoved(&sum, h.sum())
			if !h.isEmpty() || h.Unreported {
				sum.Recent = append(sum.Recent, h.RemovedHost)
			}
		}
	}
	slices.SortFunc(sum.Recent, func(a, b admin.RemovedHost) int { return b.Removed.Compare(a.Removed) })
	sum.Recent = firstOf(sum.Recent, maxRemovedShown)
	return sum
}
