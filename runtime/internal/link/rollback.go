package link

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/linkapi"
)

// rollback returns promoted topics to a source that cannot be written at chosen offsets. It produces
// the new records there in order, and translates the groups' offsets.
func rollback(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	mirrors := s.mirrors(linkapi.Promoted, linkapi.Frozen)
	switch {
	case s.link.State == linkapi.RolledBack:
		return linkapi.LinkResult{Summary: "the link is rolled back already"}, nil
	case s.link.Standby || s.link.Reversed:
		return r, errors.New("a standby goes back with sluice link reverse, on the other cluster")
	case len(mirrors) == 0:
		return r, errors.New("no topic is promoted, so the source has everything; use sluice link delete --delete-topics")
	}
	source, _, err := bothSides(ctx, s)
	if err != nil {
		return r, err
	}
	if _, err := unchangedSource(ctx, source, mirrors); err != nil {
		return r, err
	}
	if _, _, err = awaitQuiet(ctx, s, s.local, "here", s.mirrors(linkapi.Promoted), q.AllowActive); err != nil || len(s.problems) > 0 {
		return waiting(s), err
	}
	var names []string
	for _, m := range mirrors {
		names = append(names, m.Topic)
	}
	if _, err := freeze(ctx, s, mirrors); err != nil {
		return r, err
	}
	ends, err := awaitFrozen(ctx, s, mirrors, names)
	if err != nil {
		return r, err
	}
	back := drainBack(ctx, s, mirrors, ends, false)
	for topic, err := range back.failed {
		return r, fmt.Errorf("%s: %w; the topics stay read-only here until rollback is run again, or failover", topic, err)
	}
	if rest := s.mirrors(linkapi.Mirroring); len(rest) > 0 {
		s.note("the link also stops copying its other %s; delete it, and create it again", plural(len(rest), "topic"))
	}
	s.link.State = linkapi.RolledBack
	r.Summary = fmt.Sprintf("the source has %s more and the offsets of %s; %s read-only here", plural(back.records, "record"), plural(back.groups, "group"), countOf(mirrors))
	return r, s.save(ctx)
}

// unchangedSource returns the source's end offsets, if only a rollback has moved them.
func unchangedSource(ctx context.Context, source side, mirrors []mirror) (offsets, error) {
	for _, m := range mirrors {
		if count := len(source.known[m.Topic].routes); count > 0 && count < m.partitions {
			return nil, fmt.Errorf("%s: give it %d partitions at the source first", m.Topic, m.partitions)
		} else if m.checkIn(source.known) != nil {
			return nil, fmt.Errorf("%s was deleted or recreated at the source, or the link may not describe it", m.Topic)
		}
	}
	ends, err := source.listAll(ctx, highWatermark, partitionsOf(mirrors...))
	if err != nil {
		return nil, atSource("list offsets", err)
	}
	for _, m := range mirrors {
		for _, id := range partitionsOf(m) {
			if cut := offsetAt(m.Ends, id.Index); ends[id] < cut || ends[id] > cut && m.State == linkapi.Promoted {
				return nil, fmt.Errorf("%s ends at offset %d at the source, and was promoted at %d; both sides have changed, so nothing is copied back", id, ends[id], cut)
			}
		}
	}
	return ends, nil
}
