package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/tierstore"
)

const claimFormat = "claim-%013d"

func claimName(in tierstore.IncarnationID, written int64) string {
	return statusDir(in) + "/" + fmt.Sprintf(claimFormat, written)
}

// PutClaim replaces the claims of seen by c. Like the origin, it is not encrypted.
func (s Store) PutClaim(ctx context.Context, seen Status, c ownership.Claim) error {
	if err := s.Tier.PutDocument(ctx, claimName(c.Dir, max(time.Now().UnixMilli(), seen.claimed+1)), nil, c); err != nil {
		return err
	}
	return s.Tier.DeleteAll(ctx, seen.claims)
}

// Cluster is an incarnation as other copies see it.
type Cluster struct {
	ownership.Claim
	// Generation is the one in which it was begun; zero if it has no origin.
	Generation lineage.Generation
	Written    time.Time // of its catalog; zero: it has none

	claimed int64 // Status.claimed of Claim
	readAt  time.Time
}

// refresh reads what has changed of c, except Written. status may be nil.
func (s Store) refresh(ctx context.Context, c Cluster, status *Status) (Cluster, error) {
	if c.Generation.ID == "" {
		origin, found, err := s.Origin(ctx, c.Dir)
		if !found {
			return c, err
		}
		c.Generation, c.Replaces = origin.Generation, origin.Replaces
	}
	for attempt := 1; ; attempt++ {
		if status == nil {
			listed, err := s.Status(ctx, c.Dir)
			if err != nil {
				return c, err
			}
			status = &listed
		}
		c.readAt = time.Now()
		if status.claimed == c.claimed {
			return c, nil
		}
		next := ownership.Claim{Dir: c.Dir, Replaces: c.Replaces}
		err := s.Tier.GetDocument(ctx, claimName(c.Dir, status.claimed), nil, &next)
		if err == nil || errors.Is(err, tierstore.ErrDamaged) || status.claimed == 0 { // its owner writes a lost one again
			next.Fence.Why = servertext.OneLine(next.Fence.Why)
			c.Claim, c.claimed = next, status.claimed
			return c, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || attempt == tierstore.Attempts {
			return c, err
		}
		status = nil // it was replaced just now
	}
}

// Clusters describes all incarnations.
func (s Store) Clusters(ctx context.Context) (all []Cluster, err error) {
	ids, err := s.Incarnations(ctx)
	for _, id := range ids {
		c, err := s.refresh(ctx, Cluster{Claim: ownership.Claim{Dir: id}}, nil)
		if err == nil {
			c.Written, err = s.Written(ctx, id)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, err
}

// ClaimCache keeps the claims of a store between two looks.
type ClaimCache map[tierstore.IncarnationID]Cluster

// Read returns the claims that own has not replaced. status is that of own's directory. A new
// directory and the first claim of a copy of own's site show at once, and other changes after maxAge.
func (cache ClaimCache) Read(ctx context.Context, s Store, own ownership.Claim, status Status, maxAge time.Duration) (claims []ownership.Claim, err error) {
	ids, err := s.Incarnations(ctx)
	if err != nil {
		return nil, err
	}
	ids = slices.DeleteFunc(ids, func(id tierstore.IncarnationID) bool { return slices.Contains(own.Replaces, id) })
	maps.DeleteFunc(cache, func(id tierstore.IncarnationID, _ Cluster) bool { return !slices.Contains(ids, id) })
	for _, id := range ids {
		c := cache[id]
		c.Dir = id
		if id == own.Dir {
			c, err = s.refresh(ctx, c, &status)
		} else if time.Since(c.readAt) >= maxAge || c.claimed == 0 && own.SameSite(c.Claim) {
			c, err = s.refresh(ctx, c, nil)
		}
		if err != nil {
			return nil, err
		}
		cache[id] = c
		if c.Generation.ID != "" {
			claims = append(claims, c.Claim)
		}
	}
	return claims, nil
}

// ClaimsOf returns the claim of each cluster.
func ClaimsOf(all []Cluster) (claims []ownership.Claim) {
	for _, c := range all {
		claims = append(claims, c.Claim)
	}
	return claims
}

// Origin says which clusters an incarnation continues. It is the first file there, never changes,
// and is not encrypted, so that those clusters can read it whatever keys they have.
type Origin struct {
	Generation lineage.Generation `json:"generation"`
	// Replaces includes what those have replaced.
	Replaces []tierstore.IncarnationID `json:"replaces"`
}

func originName(in tierstore.IncarnationID) string { return in.String() + "/origin" }

// PutOrigin stores the origin of a claim's directory, unless it has one.
func (s Store) PutOrigin(ctx context.Context, c ownership.Claim) error {
	in := c.Dir
	if _, found, err := s.Origin(ctx, in); found || err != nil {
		return err
	}
	if err := s.Tier.Delete(ctx, originName(in)); err != nil { // it may be damaged
		return err
	}
	return s.Tier.PutDocument(ctx, originName(in), nil, Origin{Generation: c.Lineage.Current(), Replaces: c.Replaces})
}

// Origin reads the origin of an incarnation, which may be missing or damaged.
func (s Store) Origin(ctx context.Context, in tierstore.IncarnationID) (o Origin, found bool, err error) {
	err = s.Tier.GetDocument(ctx, originName(in), nil, &o)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, tierstore.ErrDamaged) {
		return Origin{}, false, nil
	}
	return o, err == nil, err
}

// Incarnations lists those in the store, of all clusters.
func (s Store) Incarnations(ctx context.Context) (all []tierstore.IncarnationID, err error) {
	dirs, err := s.Tier.List(ctx, "")
	for _, dir := range dirs {
		var id tierstore.IncarnationID
		if id.UnmarshalText([]byte(dir.Name)) == nil {
			all = append(all, id)
		}
	}
	return all, err
}
