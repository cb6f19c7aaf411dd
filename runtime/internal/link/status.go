package link

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/offsetgap"
	"github.com/sluicehq/sluice/internal/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// firstPassWait is how long Status waits for a new coordinator's first sync pass.
const firstPassWait = 3 * time.Second

// List is Status of all links, without their partitions.
func (s *Service) List(ctx context.Context) ([]linkapi.LinkStatus, error) {
	if !s.running() {
		return nil, ErrUnavailable
	}
	list := []linkapi.LinkStatus{}
	for _, l := range s.view().links {
		if status, err := s.Status(ctx, l.Name); err == nil { // else it has just been deleted
			status.Partitions = nil
			list = append(list, status)
		}
	}
	return list, nil
}

// Status joins what the coordinator and the partitions' leaders know. It does not ask the source.
func (s *Service) Status(ctx context.Context, name string) (status linkapi.LinkStatus, err error) {
	if !s.running() {
		return status, ErrUnavailable
	}
	view := s.view()
	l, ok := linkmeta.FindLink(view.Image, name)
	if !ok {
		return status, notFound(name)
	}
	var last syncReport
	unknown := retry(ctx, firstPassWait, func() error {
		if last = s.syncOf(name).report(); !last.passed && l.From != "" && view.fenced(l) == nil {
			return errors.New("the source is not checked yet, since the controller has just started or moved")
		}
		return nil
	})
	found := findings{slices.Clone(last.problems), slices.Clone(last.notes), maps.Clone(last.noteKinds)}
	found.fail("", cmp.Or(view.fenced(l), rehearsing(l), unknown))
	if !s.coordinates() {
		found.problems = []problem{{"", "there is no controller, so only records are copied; see sluice cluster health"}}
	}
	reports, _ := s.askLeaders(ctx, PeerRequest{Link: name})
	status = linkapi.LinkStatus{Name: name, LinkSettings: l.LinkSettings, State: l.State, Synced: last.synced, Mirrors: len(view.of(name))}
	status.Point = later(last.point, linkmeta.FindSource(view.Image, name).Point).UTC()
	told := map[problem]bool{}
	for _, p := range found.problems {
		told[p] = true
	}
	for _, id := range partitionsOf(view.of(name)...) {
		m := view.mirrors[id.Topic]
		p := linkapi.LinkPartition{Topic: id.Topic, Partition: id.Index, State: m.State, Start: -1, End: -1, SourceEnd: -1, Problem: "it has no leader here"}
		if end, ok := last.ends[id]; ok {
			p.SourceEnd, p.Seen = end, last.seen
		}
		if r, ok := reports[id]; ok {
			if p.Start, p.End, p.Problem = r.Start, r.End, r.Progress.Problem; !r.Progress.Seen.IsZero() {
				if p.SourceEnd = max(p.SourceEnd, r.Progress.SourceEnd); r.Progress.Seen.After(p.Seen) {
					p.Seen = r.Progress.Seen
				}
			}
		}
		if m.Rehearsal { // the records of test clients make up for nothing
			p.End = min(p.End, offsetAt(m.Ends, id.Index))
		}
		if m.State == linkapi.Mirroring || m.Rehearsal {
			p.Lag = lagOf(p, view.gapsAtSource(last.gaps, p))
		}
		if status.Lag >= 0 {
			if status.Lag += p.Lag; p.Lag < 0 {
				status.Lag = -1
			}
		}
		if p.Problem != "" && !told[problem{"", p.Problem}] && !told[problem{id.Topic, p.Problem}] {
			told[problem{id.Topic, p.Problem}] = true
			found.problems = append(found.problems, problem{id.String(), p.Problem})
		}
		status.Partitions = append(status.Partitions, p)
	}
	if l.State == linkapi.Paused {
		found.fail("", errPaused)
	}
	s.syncOf(name).back.report().addTo(&status, &found, view)
	found.noteInherited(view, l)
	found.addHealth(s, name)
	found.addRecorded(view, name, anyTopic)
	if l.Standby && l.State != linkapi.Promoted {
		found.noteKept(view.copied()[name])
	}
	status.Problems, status.Notes = found.problemTexts(), found.noteTexts()
	return status, nil
}

// noteKept names the topologies among a standby's items.
func (f *findings) noteKept(copied map[string]linkmeta.Item) {
	for key, item := range copied {
		if item.Value != nil {
			f.note("%s starts at the failover", key)
		}
	}
}

// sourceGaps returns the offset gaps of a source that has had a recovery, as far as it tells them.
func sourceGaps(ctx context.Context, s *session, ends offsets) gapquery.Gaps {
	if len(s.export.Lineage) <= 1 {
		return nil
	}
	var from kadm.Offsets
	for id := range ends {
		from.AddOffset(id.Topic, id.Index, 0, -1)
	}
	gaps, _ := gapquery.From(ctx, s.source.Client, from)
	return gaps
}

// gapsAtSource adds to those that the source has told the leading gap, if the copy has yet to reach that.
func (v *view) gapsAtSource(told gapquery.Gaps, p linkapi.LinkPartition) offsetgap.List {
	gaps := told[p.Topic][p.Partition]
	if p.End != 0 {
		return gaps
	}
	return gaps.With(offsetgap.Gap{To: int64(v.FirstOffset(v.mirrors[p.Topic].ID, p.Partition))})
}

func lagOf(p linkapi.LinkPartition, gaps offsetgap.List) int64 {
	if p.SourceEnd < 0 || p.End < 0 {
		return -1
	}
	return gaps.Count(p.End, p.SourceEnd)
}
