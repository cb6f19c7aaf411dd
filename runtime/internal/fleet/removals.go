package fleet

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	maxRemovals = 1000 // that a token remembers
	// removalIDLength is how many characters of a secret's digest identify a removed host: 96 bits.
	removalIDLength = 16
)

// removals let a token tell a host that was removed from one that a restore has lost.
type removals struct {
	Removed []string `json:"removed,omitempty"`
	// Removed is complete for the hosts that have joined from RemovalsSince on. Zero is unknown:
	// see upgradeTokens.
	RemovalsSince time.Time `json:"removalsSince,omitzero"`
}

func (r removals) has(digest string) bool {
	return slices.Contains(r.Removed, digest[:removalIDLength])
}

func (r removals) with(digest string, now time.Time) removals {
	r.Removed = append(slices.Clip(r.Removed), digest[:removalIDLength])
	if len(r.Removed) > maxRemovals {
		r.Removed, r.RemovalsSince = r.Removed[maxRemovals/2:], now
	}
	return r
}

// ErrUnknownHost refuses a host of which the cluster has no trace.
var ErrUnknownHost = Refuse("this host was removed from the fleet, or joined after the state that the cluster was restored to; " +
	"to join again, put a new token in its --token-file")

// checkReturn validates a host that has joined with t, and that the cluster does not have.
func (t *storedToken) checkReturn(digest string, hello Hello) error {
	switch {
	case t.Ephemeral:
		return nil
	case hello.Removed, t.has(digest):
		return ErrRemoved
	case t.RemovalsSince.IsZero(), t.RemovalsSince.After(t.Created) && t.RemovalsSince.After(hello.Joined):
		return ErrUnknownHost
	}
	return nil
}

// wasRemoved recognizes a host by its secret alone, as it may have no token file any more.
func (r *Registry) wasRemoved(image *controller.Image, l login) bool {
	digest := l.digest()
	return slices.ContainsFunc(r.tokens.all(image), func(t row[storedToken]) bool { return t.value.has(digest) })
}

// Remove forgets a host and its credentials. The ledger keeps its last counts.
func (r *Registry) Remove(ctx context.Context, host string) error { return r.removeAll(ctx, host) }

func (r *Registry) removeAll(ctx context.Context, hosts ...string) error {
	return backoff.Retry(ctx, afterConflict, func() error { return r.remove(ctx, hosts) })
}

func (r *Registry) remove(ctx context.Context, hosts []string) error {
	edit := r.newEdit(r.image())
	for _, name := range hosts {
		old := r.hosts.get(edit.image, name)
		if old.value == nil {
			return noSuchHost(name)
		}
		edit.setHost(old, nil)
		edit.keepCounts(old.value, r.lastKnown(ctx, edit.image, old))
		if t := edit.token(old.value.Token); t != nil && !t.Ephemeral {
			t.removals = t.with(old.value.Digest, time.Now())
		}
	}
	return edit.commit(ctx)
}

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
