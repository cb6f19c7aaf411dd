package link

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

const (
	// quietFor is how long no end offset and no committed offset may move before a cut-over.
	quietFor      = 2 * time.Second
	cutoverWait   = 30 * time.Second
	producerSlack = 100_000 // for ids that the source has assigned, and no copied batch has
)

// waiting turns the session's problems into reasons to ask again.
func waiting(s *session) linkapi.LinkResult {
	defer func() { s.problems = nil }()
	return linkapi.LinkResult{Waiting: s.problemTexts()}
}

// leftOut returns the writable topics of a primary that its standby does not copy. A promotion
// fences those too.
func leftOut(s *session, topics map[string]sourceTopic) (list []mirror) {
	for name, t := range topics {
		if s.link.Standby && s.view().mirrors[name].State != linkapi.Mirroring && s.export.Mirrors[name].State != linkapi.Mirroring {
			list = append(list, mirror{linkmeta.Mirror{Topic: name}, len(t.routes)})
		}
	}
	return list
}

// releaseQuiet copies the positions and trims of topics that rest at ends, even if the link's others lag.
func releaseQuiet(ctx context.Context, p *pass, ends offsets) {
	var c checkpoint
	c.Starts, c.Positions, c.Ends = maps.Clone(p.next.Starts), offsets{}, offsets{}
	c.Starts.KeepThoseOf(ends)
	for id, end := range ends {
		if holdsPositions(id.Topic) {
			c.Positions[id] = end
		} else {
			c.Ends[id] = end
		}
	}
	p.askCopy(ctx)
	if c.waitsFor(p.copied) == nil {
		p.release(ctx, &c)
		awaitCopy(ctx, p.session, c.Positions)
	}
}

// cutOver decides that the topics become writable, all of the link's if patterns is empty, and waits
// for it. If it is interrupted after the decision, the sync loop finishes.
func cutOver(ctx context.Context, s *session, patterns []string, failover bool) (r linkapi.LinkResult, err error) {
	mirrors, err := chosen(s.mirrors(), patterns)
	if err != nil {
		return r, err
	}
	if s.link.State == linkapi.Rehearsing { // see handOverMirrors
		mirrors = slices.DeleteFunc(mirrors, func(m mirror) bool { return keptMirror(s, m) != nil })
	}
	s.progress("making the topics writable")
	switch {
	case len(patterns) > 0, s.link.State == linkapi.Rehearsing:
		err = stopMirrors(ctx, s, mirrors, failover)
	case !s.cutOverDecided():
		s.link.State, s.link.Failover = linkapi.Stopping, failover
		if s.link.Standby {
			s.link.Generation = rand.Text()
		}
		err = s.save(ctx, s.followedSource().Change(s.link.Name))
	}
	if err != nil {
		return r, err
	}
	err = retry(ctx, cutoverWait, func() error {
		unfinished := func(m mirror) bool { return s.view().mirrors[m.Topic].State != linkapi.Promoted }
		// An earlier cut-over that is stuck holds up no other topics.
		if err := advanceCutover(ctx, s); err != nil && (len(patterns) == 0 || slices.ContainsFunc(mirrors, unfinished)) {
			return err
		}
		mirrors = slices.DeleteFunc(mirrors, func(m mirror) bool { return s.view().mirrors[m.Topic].Link != s.link.Name })
		writable, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: linkapi.Promoted})
		return allReported(writable, mirrors...)
	})
	if err != nil {
		return r, fmt.Errorf("the cut-over is decided, and goes on by itself, but not all topics are writable yet: %w", err)
	}
	mirrors = withoutRolledBack(s, mirrors)
	noteFences(s, mirrors)
	if s.link.Standby {
		for _, l := range s.view().links {
			s.noteInherited(s.view(), l)
		}
	}
	r.Point = s.followedSource().Point
	if current := s.view().Lineage().Current(); current.ID == s.link.Generation {
		r.Generation = current.Number
	}
	r.Summary = fmt.Sprintf("%s now writable here", countOf(mirrors))
	return r, nil
}

// cutOverDecided reports whether a cut-over of the whole link would only repeat an earlier one.
func (s *session) cutOverDecided() bool {
	return s.link.State == linkapi.Stopping || s.link.State == linkapi.Promoted && len(s.mirrors(linkapi.Frozen)) == 0
}

func countOf(mirrors []mirror) string {
	return plural.Count(len(mirrors), "topic") + " with " + plural.Count(len(partitionsOf(mirrors...)), "partition")
}

func stopMirrors(ctx context.Context, s *session, mirrors []mirror, failover bool) error {
	var changes []controller.ObjectChange
	source := s.followedSource()
	endsKnown := s.syncOf(s.link.Name).report().ends != nil
	for _, m := range mirrors {
		if m.State == linkapi.Mirroring || m.State == linkapi.Frozen {
			m = m.keepingCopied(s, time.Now())
			m.CutOverAt = time.Now().UnixMilli()
			changes = append(changes, m.withGap(time.Now(), source, endsKnown, s.link.OffsetGap).stopping(failover).Change())
		}
	}
	return s.put(ctx, changes...)
}

// advanceCutover takes every topic whose cut-over is decided as far as its partitions allow.
func advanceCutover(ctx context.Context, s *session) error {
	if s.link.State == linkapi.Stopping {
		if err := beginGeneration(ctx, s); err != nil {
			return err
		}
		if err := handOverMirrors(ctx, s); err != nil {
			return err
		}
		if err := stopMirrors(ctx, s, s.mirrors(), s.link.Failover); err != nil {
			return err
		}
	}
	err := cmp.Or(advanceMirrors(ctx, s, linkapi.Stopping, linkapi.Sealing), advanceMirrors(ctx, s, linkapi.Sealing, linkapi.Promoted))
	if err != nil || s.link.State != linkapi.Stopping {
		return err
	}
	if err := takeOver(ctx, s); err != nil {
		return err
	}
	s.link.State = linkapi.Promoted
	if err = s.save(ctx); err != nil {
		s.link.State = linkapi.Stopping
	}
	return err
}

// advanceMirrors moves on the topics all of whose leaders have done the step from. The ends are
// stored before the seal adds abort markers.
func advanceMirrors(ctx context.Context, s *session, from, to linkapi.State) (stuck error) {
	mirrors := s.mirrors(from)
	if len(mirrors) == 0 {
		return nil
	}
	reports, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: from})
	var changes []controller.ObjectChange
	var floors []inventory.Item
	var producer int64
	for _, m := range mirrors {
		if err := allReported(reports, m); err != nil {
			stuck = err
			continue
		}
		before := m
		m.State = to
		if from == linkapi.Stopping {
			m = m.stopped(reports, s.syncOf(s.link.Name).report().ends, m.firstOffsets(s.view().Image, reports))
			if s.link.State != linkapi.Rehearsing {
				floors = append(floors, s.view().RaisedGrowthFloor(m.ID, m.widestGap())...)
			}
			for _, id := range partitionsOf(m) {
				r := reports[id]
				producer = max(producer, r.Producer)
				if r.Stable < r.End {
					s.note("%s: the transactions that were open, from offset %d on, are aborted", id, r.Stable)
				}
			}
			if err := fitScaling(ctx, s, m); err != nil {
				return err
			}
		}
		changes = append(changes, m.rehearsed(before, s.link.State == linkapi.Rehearsing, reports).Change())
	}
	if from == linkapi.Stopping && len(changes) > 0 {
		if err := s.skipProducerIDs(ctx, producer); err != nil {
			return err
		}
	}
	if _, err := s.control().PutItems(ctx, floors); err != nil {
		return err
	}
	return cmp.Or(s.put(ctx, changes...), stuck)
}

// skipProducerIDs continues at the clock, as a generation does: the source may still give out the ids
// that follow its highest known one.
func (s *session) skipProducerIDs(ctx context.Context, highest int64) error {
	return s.control().SkipProducerIDs(ctx, max(time.Now().UnixMicro(), highest+producerSlack))
}

// fitScaling keeps groups from waiting for a seal behind the end of the copy.
func fitScaling(ctx context.Context, s *session, m mirror) error {
	if t, ok := s.view().Topic(m.Topic); ok {
		if history, changed := fitSeals(t.Generations, m.Stable); changed {
			return putItem(ctx, s.control(), inventory.Item{Kind: inventory.Scaling, Name: m.Topic, Value: linkmeta.JSON(history)})
		}
	}
	return nil
}
