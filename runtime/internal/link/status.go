package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// firstPassWait is how long Status waits for a new coordinator's first sync pass.
const firstPassWait = 3 * time.Second

// List is Status of all links, without their partitions.
func (s *Service) List(ctx context.Context) ([]linkapi.LinkStatus, error) {
	if !s.running() {
		return nil, ErrUnavailable
	}
	list := []linkapi.LinkStatus{}
	for _, l := range s.node.View().Links {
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
	view := s.node.View()
	l, ok := linkmeta.FindLink(view.Image, name)
	if !ok {
		return status, notFound(name)
	}
	var last syncer.Report
	unknown := backoff.Retry(ctx, cluster.Poll.For(firstPassWait), func() error {
		if last = s.stateOf(name).sync.Report(); !last.Passed && l.From != "" && view.Fenced(l) == nil {
			return errors.New("the source is not checked yet, since the controller has just started or moved")
		}
		return nil
	})
	found := last.Clone()
	found.Fail("", cmp.Or(view.Fenced(l), cutover.Rehearsing(l), unknown))
	if !s.node.Coordinates() {
		found.Problems = []finding.Problem{{Topic: "", Text: "there is no controller, so only records are copied; see sluice cluster health"}}
	}
	reports, _ := s.node.AskLeaders(ctx, session.PeerRequest{Link: name})
	status = linkapi.LinkStatus{Name: name, LinkSettings: l.LinkSettings, State: l.State, Synced: last.Synced, Mirrors: len(view.Of(name))}
	status.SourceRelease = last.Release
	status.Point = mirror.Later(last.Point, linkmeta.FindSource(view.Image, name).Point).UTC()
	told := map[finding.Problem]bool{}
	for _, p := range found.Problems {
		told[p] = true
	}
	for _, id := range mirror.PartitionsOf(view.Of(name)...) {
		m := view.Mirrors[id.Topic]
		p := linkapi.LinkPartition{Topic: id.Topic, Partition: id.Index, State: m.State, Start: -1, End: -1, SourceEnd: -1, Problem: "it has no leader here"}
		if end, ok := last.Ends[id]; ok {
			p.SourceEnd, p.Seen = end, last.Seen
		}
		if r, ok := reports[id]; ok {
			if p.Start, p.End, p.Problem = r.Start, r.End, r.Progress.Problem; !r.Progress.Seen.IsZero() {
				if p.SourceEnd = max(p.SourceEnd, r.Progress.SourceEnd); r.Progress.Seen.After(p.Seen) {
					p.Seen = r.Progress.Seen
				}
			}
		}
		if m.Rehearsal { // the records of test clients make up for nothing
			p.End = min(p.End, mirror.OffsetAt(m.Ends, id.Index))
		}
		if m.State == linkapi.Mirroring || m.Rehearsal {
			p.Lag = mirror.LagOf(p, view.GapsAtSource(last.Gaps, p))
		}
		if status.Lag >= 0 {
			if status.Lag += p.Lag; p.Lag < 0 {
				status.Lag = -1
			}
		}
		if p.Problem != "" && !told[finding.Problem{Topic: "", Text: p.Problem}] && !told[finding.Problem{Topic: id.Topic, Text: p.Problem}] {
			told[finding.Problem{Topic: id.Topic, Text: p.Problem}] = true
			found.Problems = append(found.Problems, finding.Problem{Topic: id.String(), Text: p.Problem})
		}
		status.Partitions = append(status.Partitions, p)
	}
	if l.State == linkapi.Paused {
		found.Fail("", syncer.ErrPaused)
	}
	s.stateOf(name).back.Report().AddTo(&status, &found, view)
	mirror.NoteInherited(&found, view, l)
	s.addHealth(&found, name)
	session.AddRecorded(&found, view, name, mirror.AnyTopic)
	if l.Standby && l.State != linkapi.Promoted {
		cutover.NoteKept(&found, view.Copied()[name])
	}
	status.Problems, status.Notes = found.ProblemTexts(), found.NoteTexts()
	return status, nil
}

const fetcherActor, syncActor = "link-fetcher", "link-sync"

// problemsOn are those of a node's problems that concern a link.
func (s *Service) problemsOn(node int32, link string) (list []health.Problem) {
	for _, p := range s.Broker().Watchdog.Problems(node) {
		if p.Subject == session.SubjectOf(link) || p.Subject == "" && (p.Actor == fetcherActor || p.Actor == syncActor) {
			list = append(list, p)
		}
	}
	return list
}

// addHealth adds what the nodes' health says about a link, so that its status is never the greener of the two.
func (s *Service) addHealth(f *finding.Findings, link string) {
	explained := len(f.Problems) > 0
	for _, node := range s.node.View().Brokers {
		for _, p := range s.problemsOn(node.Node, link) {
			// The link's state tells of a pause, and is more recent.
			if p.Subject != "" && (explained || strings.HasSuffix(p.Reason, syncer.ErrPaused.Error())) {
				continue
			}
			f.Problems = append(f.Problems, finding.Problem{Topic: "", Text: fmt.Sprintf("on node %d, %s", brokerid.Of(node.Node), p.Reason)})
		}
	}
}

// Health is what this node alone knows of a link.
type Health struct {
	Link  string
	Lag   int64 // of the partitions that it leads
	Bytes int64 // fetched since the link last changed
	// CopyBackLag is that of the whole link, on the coordinator.
	CopyBackLag int64
	Problems    int
	Warning     error // about the recorded ones, which stall nothing
}

// Health does not block.
func (s *Service) Health() (all []Health) {
	if !s.running() || len(s.node.Control().Image().Objects(linkmeta.LinkKind)) == 0 {
		return nil
	}
	for _, l := range s.node.View().Links {
		var recorded finding.Findings
		if s.node.Coordinates() {
			recorded.Fail("", cutover.Rehearsing(l))
			session.AddRecorded(&recorded, s.node.View(), l.Name, mirror.AnyTopic)
		}
		h := Health{Link: l.Name, Warning: recorded.Err()}
		h.Bytes, h.Lag = s.fetcherOf(l.Name).Stats()
		h.CopyBackLag = s.stateOf(l.Name).back.Report().Lag()
		h.Problems = len(recorded.Problems) + len(s.problemsOn(s.Broker().Catalog.Node(), l.Name))
		all = append(all, h)
	}
	return all
}
