package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// checkStops drops the proof of a clean stop if a partition contradicts it.
func (r *restorer) checkStops(context.Context) error {
	s := &r.source
	live := slices.DeleteFunc(slices.Clone(r.topics), func(t *topicPlan) bool { return t.deleted != nil })
	if errors.Is(s.unproven, catalog.ErrOldCatalog) && (r.Whole || len(live) == len(r.topics)) && (!r.Same || r.Newer) {
		addf(&r.report.Lost, "the source's last catalog is missing or damaged, so topics, settings and group offsets are as of %s; if the store is a copy, copy it again", timestamp(s.Written))
	}
	for _, t := range live {
		for _, p := range t.parts {
			if s.unproven == nil {
				s.unproven = s.contradiction(t, p, r.Same)
			}
		}
	}
	if s.stops == nil || s.unproven == nil {
		return nil
	}
	s.stops = nil
	for _, t := range live {
		for _, p := range t.parts {
			compared := p.reached
			s.describe(t, p)
			p.reached, p.saved = max(p.reached, compared), partition.SavedState{}
			p.local.Reached = p.local.Reached && p.reached == compared
		}
	}
	return nil
}

// contradiction says why the stops do not describe the end of p, or is nil. same is order.Same.
func (s *source) contradiction(t *topicPlan, p *partitionPlan, same bool) error {
	hasEnd := func(stop catalog.Stop) bool {
		_, found := stop.Ends[t.ID][p.Index]
		return found
	}
	end := max(p.reached, p.highest, p.point.End)
	stopped := catalog.LastStop(s.stops).Add(time.Second) // a stop does not wait for the uploads that it cancels
	switch {
	case !slices.ContainsFunc(s.stops, hasEnd):
		return fmt.Errorf("no node of the source had %s-%d when it stopped", t.Name, p.Index)
	case p.newest().Last.End > end, p.newest().Written.After(stopped):
		return catalog.ErrRanAgain
	case same && p.local.Last.End > end && inventory.RoleOf(t.Name) == inventory.Records: // it did not reach the store then
		return catalog.ErrRanAgain
	}
	return nil
}
