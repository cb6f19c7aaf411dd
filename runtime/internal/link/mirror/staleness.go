package mirror

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// Staleness says what of a source may be older than the copy, by its export. The zero value is nothing.
type Staleness struct {
	Records  bool // and group offsets: they may be older than the copy's
	Metadata bool
	// Branches are the source's generations after the one that the link has followed. It is empty
	// if the source does not descend from that.
	Branches []lineage.Generation
	// FollowedAt is the time of the last change of its metadata that the link has followed.
	FollowedAt time.Time
}

// reached is the time up to which g has the state of its parent; zero if unknown.
func reached(g lineage.Generation) time.Time {
	if g.Cause == lineage.Recovery {
		return time.Time{}
	}
	return Later(g.Branch, g.CaughtUp)
}

// Restored reports whether the source's branches have brought back what it had at a time. Records
// are copied before the link follows a generation, so that may be between two branches.
func (d Staleness) Restored(at time.Time) bool {
	since := slices.DeleteFunc(slices.Clone(d.Branches), func(g lineage.Generation) bool {
		serving := Later(g.Began, reached(g))
		return serving.Before(at) && d.FollowedAt.Before(serving) // else the original ran beside it
	})
	return at.Before(earliestBranch(since))
}

// StalenessOf compares the source's lineage and progress with those that the link has followed.
func StalenessOf(followed linkmeta.Source, e linkmeta.Export) (d Staleness) {
	if len(followed.Lineage) == 0 || len(e.Lineage) == 0 {
		return d
	}
	d.FollowedAt = time.UnixMilli(followed.Progress.At)
	switch e.Lineage.Compare(followed.Lineage) {
	case lineage.Same:
		d.Records = e.History == linkmeta.Lacks || followed.Older != nil
	case lineage.Descendant:
		d.Records = true
		d.Branches = slices.DeleteFunc(slices.Clone(e.Lineage), func(g lineage.Generation) bool { return followed.Lineage.Has(g.ID) })
	default:
		d.Records = true
	}
	branchedLater := followed.Progress.At > 0 && earliestBranch(d.Branches).After(d.FollowedAt)
	d.Metadata = d.Records && e.History != linkmeta.Contains && !branchedLater
	return d
}

// earliestBranch is the time up to which the generations have everything; zero if there is none.
func earliestBranch(list []lineage.Generation) time.Time {
	if len(list) == 0 {
		return time.Time{}
	}
	return reached(slices.MinFunc(list, func(a, b lineage.Generation) int { return reached(a).Compare(reached(b)) }))
}

// Unusable says why a standby copies only records from a source for now.
func Unusable(e linkmeta.Export) error {
	switch {
	case dormant(e.Fence):
		return fmt.Errorf("the source is fenced (%s): %s", e.Fence.Kind, e.Fence.Why)
	case len(e.Lineage) > 0 && e.Progress.Epoch == 0:
		return errors.New("the source has no controller; run sluice cluster health there")
	}
	return nil
}

// dormant reports whether a fence keeps a cluster out of all links. An old primary needs them to fail back.
func dormant(f lineage.Fence) bool { return f.Set() && f.By != ownership.ByLink }

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
