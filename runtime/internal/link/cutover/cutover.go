// Package cutover makes mirrors writable, and returns them to the source: Promote, Rollback, and
// the steps after a decision (Run, Advance), which a failover and an import take too.
package cutover

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

const (
	// IdleFor is how long no end offset and no committed offset may move before a cut-over.
	IdleFor       = 2 * time.Second
	producerSlack = 100_000 // for ids that the source has assigned, and no copied batch has
)

// waiting turns the session's problems into reasons to ask again.
func waiting(s *session.Session) linkapi.LinkResult {
	defer func() { s.Problems = nil }()
	return linkapi.LinkResult{Waiting: s.ProblemTexts()}
}

// leftOut returns the writable topics of a primary that its standby does not copy. A promotion
// fences those too.
func leftOut(s *session.Session, topics map[string]cluster.Topic) (list []mirror.Topic) {
	for name, t := range topics {
		if s.Link.Standby && s.View().Mirrors[name].State != linkapi.Mirroring && s.Export.Mirrors[name].State != linkapi.Mirroring {
			list = append(list, mirror.Topic{Mirror: linkmeta.Mirror{Topic: name}, Partitions: len(t.Routes)})
		}
	}
	return list
}

// Run decides that the topics become writable, all of the link's if patterns is empty, and waits
// for it. If it is interrupted after the decision, the sync loop finishes.
func Run(ctx context.Context, s *syncer.Turn, patterns []string, failover bool) (r linkapi.LinkResult, err error) {
	mirrors, err := mirror.Chosen(s.Mirrors(), patterns)
	if err != nil {
		return r, err
	}
	if s.Link.State == linkapi.Rehearsing { // see transferMirrors
		mirrors = slices.DeleteFunc(mirrors, func(m mirror.Topic) bool { return keptMirror(s.Session, m) != nil })
	}
	s.Progress("making the topics writable")
	switch {
	case len(patterns) > 0, s.Link.State == linkapi.Rehearsing:
		err = stopMirrors(ctx, s, mirrors, failover)
	case !CutOverDecided(s.Session):
		s.Link.State, s.Link.Failover = linkapi.Stopping, failover
		if s.Link.Standby {
			s.Link.Generation = rand.Text()
		}
		err = s.Save(ctx, s.FollowedSource().Change(s.Link.Name))
	}
	if err != nil {
		return r, err
	}
	err = backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error {
		unfinished := func(m mirror.Topic) bool { return s.View().Mirrors[m.Topic].State != linkapi.Promoted }
		// An earlier cut-over that is stuck holds up no other topics.
		if err := Advance(ctx, s); err != nil && (len(patterns) == 0 || slices.ContainsFunc(mirrors, unfinished)) {
			return err
		}
		mirrors = slices.DeleteFunc(mirrors, func(m mirror.Topic) bool { return s.View().Mirrors[m.Topic].Link != s.Link.Name })
		writable, _ := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Step: linkapi.Promoted})
		return session.AllReported(writable, mirrors...)
	})
	if err != nil {
		return r, fmt.Errorf("the cut-over is decided, and goes on by itself, but not all topics are writable yet: %w", err)
	}
	mirrors = withoutRolledBack(s.Session, mirrors)
	noteFences(s.Session, mirrors)
	if s.Link.Standby {
		for _, l := range s.View().Links {
			mirror.NoteInherited(&s.Findings, s.View(), l)
		}
	}
	r.Point = s.FollowedSource().Point
	if current := s.View().Lineage().Current(); current.ID == s.Link.Generation {
		r.Generation = current.Number
	}
	r.Summary = fmt.Sprintf("%s now writable here", mirror.Count(mirrors))
	return r, nil
}

// CutOverDecided reports whether a cut-over of the whole link would only repeat an earlier one.
func CutOverDecided(s *session.Session) bool {
	return s.Link.State == linkapi.Stopping || s.Link.State == linkapi.Promoted && len(s.Mirrors(linkapi.Frozen)) == 0
}

func stopMirrors(ctx context.Context, s *syncer.Turn, mirrors []mirror.Topic, failover bool) error {
	var changes []controller.ObjectChange
	source := s.FollowedSource()
	endsKnown := s.State.Report().Ends != nil
	for _, m := range mirrors {
		if m.State == linkapi.Mirroring || m.State == linkapi.Frozen {
			m = keepingCopied(m, s.Session, time.Now())
			m.CutOverAt = time.Now().UnixMilli()
			changes = append(changes, stopping(withGap(m, time.Now(), source, endsKnown, s.Link.OffsetGap), failover).Change())
		}
	}
	return s.Put(ctx, changes...)
}

// Advance takes every topic whose cut-over is decided as far as its partitions allow.
func Advance(ctx context.Context, s *syncer.Turn) error {
	if s.Link.State == linkapi.Stopping {
		if err := beginGeneration(ctx, s.Session); err != nil {
			return err
		}
		if err := transferMirrors(ctx, s.Session); err != nil {
			return err
		}
		if err := stopMirrors(ctx, s, s.Mirrors(), s.Link.Failover); err != nil {
			return err
		}
	}
	err := cmp.Or(advanceMirrors(ctx, s, linkapi.Stopping, linkapi.Sealing), advanceMirrors(ctx, s, linkapi.Sealing, linkapi.Promoted))
	if err != nil || s.Link.State != linkapi.Stopping {
		return err
	}
	if err := takeOver(ctx, s.Session); err != nil {
		return err
	}
	s.Link.State = linkapi.Promoted
	if err = s.Save(ctx); err != nil {
		s.Link.State = linkapi.Stopping
	}
	return err
}

// advanceMirrors moves on the topics all of whose leaders have done the step from. The ends are
// stored before the seal adds abort markers.
func advanceMirrors(ctx context.Context, s *syncer.Turn, from, to linkapi.State) (stuck error) {
	mirrors := s.Mirrors(from)
	if len(mirrors) == 0 {
		return nil
	}
	reports, _ := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Step: from})
	var changes []controller.ObjectChange
	var floors []inventory.Item
	var producer int64
	if from == linkapi.Stopping {
		setAnchors(ctx, s.Session, mirrors, reports)
	}
	for _, m := range mirrors {
		if err := session.AllReported(reports, m); err != nil {
			stuck = err
			continue
		}
		before := m
		m.State = to
		if from == linkapi.Stopping {
			m = Stopped(m, reports, s.State.Report().Ends, firstOffsets(m, s.View().Image, reports))
			if s.Link.State != linkapi.Rehearsing {
				floors = append(floors, s.View().RaisedGrowthFloor(m.ID, widestGap(m))...)
			}
			for _, id := range mirror.PartitionsOf(m) {
				r := reports[id]
				producer = max(producer, r.Producer)
				if r.Stable < r.End {
					s.Note("%s: the transactions that were open, from offset %d on, are aborted", id, r.Stable)
				}
			}
			if err := fitScaling(ctx, s.Session, m); err != nil {
				return err
			}
		}
		changes = append(changes, rehearsed(m, before, s.Link.State == linkapi.Rehearsing, reports).Change())
	}
	if from == linkapi.Stopping && len(changes) > 0 {
		if err := skipProducerIDs(ctx, s.Session, producer); err != nil {
			return err
		}
	}
	if _, err := s.Control().PutItems(ctx, floors); err != nil {
		return err
	}
	return cmp.Or(s.Put(ctx, changes...), stuck)
}

// setAnchors notes the last copied records in the mirrors whose copy has just stopped.
func setAnchors(ctx context.Context, s *session.Session, mirrors []mirror.Topic, reports map[partition.ID]session.ReplicaReport) {
	if s.Local == nil {
		return
	}
	var stopped []*mirror.Topic
	ends := cluster.Offsets{}
	for n, m := range mirrors {
		if !m.Rehearsal && m.Partitions <= topiccopy.AnchoredMax && session.AllReported(reports, m) == nil { // see rehearsed
			stopped = append(stopped, &mirrors[n])
			for _, id := range mirror.PartitionsOf(m) {
				ends[id] = reports[id].Stable
			}
		}
	}
	anchors := s.Local.Anchors(ctx, ends)
	for _, m := range stopped {
		m.Anchors = nil
		for _, id := range mirror.PartitionsOf(*m) {
			m.Anchors = append(m.Anchors, anchors[id])
		}
	}
}

// skipProducerIDs continues at the clock, as a generation does: the source may still give out the ids
// that follow its highest known one.
func skipProducerIDs(ctx context.Context, s *session.Session, highest int64) error {
	return s.Control().SkipProducerIDs(ctx, max(time.Now().UnixMicro(), highest+producerSlack))
}

// fitScaling keeps groups from waiting for a seal behind the end of the copy.
func fitScaling(ctx context.Context, s *session.Session, m mirror.Topic) error {
	if t, ok := s.View().Topic(m.Topic); ok {
		if history, changed := fitSeals(t.Generations, m.Stable); changed {
			return syncer.PutItems(ctx, s.Control(), inventory.Item{Kind: inventory.Scaling, Name: m.Topic, Value: linkmeta.JSON(history)})
		}
	}
	return nil
}

// keepingCopied returns m with what its partitions need to keep the copied records as long as Kafka
// could have. A frozen topic has that from its first promotion, and a standby's source is no Kafka.
func keepingCopied(m mirror.Topic, s *session.Session, now time.Time) mirror.Topic {
	if m.State == linkapi.Mirroring && !m.Standby {
		m.Promotion = &linkapi.Promotion{At: now.UnixMilli(), Source: s.Link.Cluster, Retention: map[string]string{
			"retention.ms":    s.SourceConfig(m, "retention.ms"),
			"retention.bytes": s.SourceConfig(m, "retention.bytes"),
		}}
	}
	return m
}

// Rehearsing returns an error that describes the rehearsal of l, or nil if it has none.
func Rehearsing(l linkmeta.Link) error {
	if l.State != linkapi.Rehearsing {
		return nil
	}
	return fmt.Errorf("this standby is in a rehearsal: it copies nothing, runs no topologies, and will discard what clients write; "+
		"end that with sluice link resume %s, or with sluice link failover %[1]s if the primary is lost", l.Name)
}
