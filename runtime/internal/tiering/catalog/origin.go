package catalog

import (
	"context"
	"errors"
	"io/fs"

	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
)

// Origin says which clusters an incarnation continues. It is the first file there, never changes,
// and is not encrypted, so that those clusters can read it whatever keys they have.
type Origin struct {
	Generation lineage.Generation `json:"generation"`
	// Replaces includes what those have replaced.
	Replaces []tiered.IncarnationID `json:"replaces"`
}

func originName(in tiered.IncarnationID) string { return in.String() + "/origin" }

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

// Origin reads the origin of an incarnation. Those of earlier releases have none.
func (s Store) Origin(ctx context.Context, in tiered.IncarnationID) (o Origin, found bool, err error) {
	err = s.Tier.GetDocument(ctx, originName(in), nil, &o)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, tiered.ErrDamaged) {
		return Origin{}, false, nil
	}
	return o, err == nil, err
}

// Incarnations lists those in the store, of all clusters.
func (s Store) Incarnations(ctx context.Context) (all []tiered.IncarnationID, err error) {
	dirs, err := s.Tier.List(ctx, "")
	for _, dir := range dirs {
		var id tiered.IncarnationID
		if id.UnmarshalText([]byte(dir.Name)) == nil {
			all = append(all, id)
		}
	}
	return all, err
}
