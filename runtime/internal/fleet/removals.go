package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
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

// checkReturn judges a host that has joined with t, and that the cluster does not have.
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
