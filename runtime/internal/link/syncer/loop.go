// Package syncer copies all but the records: topics, configs, items such as ACLs, and group offsets.
// It also verifies the copy. It owns each link's turn, which its passes share with the operations.
package syncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// ErrPaused is the problem of a paused link.
var ErrPaused = errors.New("the link is paused; run sluice link resume")

const syncTimeout = 2 * time.Minute

// Turn is a session that may change its link. It is used only while it holds the turn of its State.
type Turn struct {
	*session.Session
	State    *State
	recalled bool // see recallCopiedOffsets
}

// State is what the coordinator remembers of a link's sync passes.
type State struct {
	// turn is held by the session that may change the link, and guards the fields up to wake.
	turn          chan struct{}
	Committed     map[string]cluster.Offsets // by group: what the link has written; see also claimNewOffsets
	Checkpoints   Checkpoints
	commits       int64             // see linkmeta.Source
	TopicProblems []finding.Problem // of the last pass that the source answered

	wake chan struct{} // ends the pause between two passes

	mu        sync.Mutex
	interrupt context.CancelFunc // ends the running sync pass
	last      Report
}

// Report is the outcome of the last pass.
type Report struct {
	finding.Findings
	Synced time.Time       // when all group offsets were last copied
	Point  time.Time       // see linkmeta.Source
	Passed bool            // on this node
	Ends   cluster.Offsets // at the source
	Gaps   gapquery.Gaps
	Seen   time.Time
	// Release is that of a source that is a sluice, when the link last followed it; else 0.
	Release release.Number
}

// NewState returns that of a link before its first pass.
func NewState() *State {
	return &State{turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), Committed: map[string]cluster.Offsets{}, interrupt: func() {}}
}

// locked calls fn with mu held, and returns the last report.
func (st *State) locked(fn func()) Report {
	st.mu.Lock()
	defer st.mu.Unlock()
	fn()
	return st.last
}

// Report returns the outcome of the last pass.
func (st *State) Report() Report { return st.locked(func() {}) }

// Publish makes f the findings of the last pass.
func (st *State) Publish(f finding.Findings) {
	st.locked(func() { st.last.Findings, st.last.Passed = f, true })
}

// Acquire takes the turn for an operation. It does not wait for a pass, which may hang on the source.
func (st *State) Acquire(ctx context.Context) error {
	for {
		st.locked(func() { st.interrupt() })
		select {
		case st.turn <- struct{}{}:
			return nil
		case <-time.After(cluster.PollEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Release gives the turn back.
func (st *State) Release() { <-st.turn }

// Reset forgets the source. It needs the turn.
func (st *State) Reset() {
	st.Committed = map[string]cluster.Offsets{}
	st.Checkpoints = Checkpoints{}
	st.commits = 0
	st.TopicProblems = nil
	st.locked(func() { st.last = Report{} })
}

// Hurry asks for a pass now.
func (st *State) Hurry() { task.Notify(st.wake) }

// IsAhead reports whether the last pass found that the standby has what its source lacks.
func (st *State) IsAhead() bool {
	return slices.ContainsFunc(st.Report().Problems, func(p finding.Problem) bool { return strings.HasPrefix(p.Text, ErrOlder.Error()) })
}

// Loop copies all but the records, until ctx ends. Each pass begins with a call of first.
func Loop(ctx context.Context, run *supervise.Run, s *Turn, first func(context.Context, *Turn)) {
	defer s.Close()
	state := s.State
	syncing := session.NewWork(run, "copying the topics and offsets", s.Link.Name)
	syncing.Limit = session.SyncLimit
	defer syncing.Done()
	if s.Link.State == linkapi.Paused {
		syncing.Blocked(ErrPaused)
	}
	for run.Proceed() && ctx.Err() == nil {
		began := time.Now()
		select {
		case state.turn <- struct{}{}:
			if s.View().NeedsSource(s.Link) { // else the source may be gone, and is waited for in vain
				syncing.Begin()
			}
			syncPass(ctx, s, first)
			if last := state.Report(); s.Link.State != linkapi.Paused {
				syncing.Attempted(last.Err())
			}
		default:
		}
		select {
		case <-time.After(min(max(4*time.Since(began), session.SyncEvery), session.SyncEveryMax)):
		case <-state.wake:
		case <-ctx.Done():
		}
	}
}

func syncPass(ctx context.Context, s *Turn, first func(context.Context, *Turn)) {
	state := s.State
	defer state.Release()
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	before := state.locked(func() { state.interrupt = cancel })
	if now, _ := linkmeta.FindLink(s.View().Image, s.Link.Name); now.Version != s.Link.Version {
		return
	}
	s.Findings = finding.Findings{}
	if !before.Passed && !s.View().NeedsSource(s.Link) { // status does not wait for a source that may be gone
		state.Publish(s.Findings)
	}
	first(ctx, s)
	s.Fail("", syncAll(ctx, s))
	if s.Export.Cluster != "" {
		state.locked(func() { state.last.Release = s.Export.Release.OrPrevious() })
	}
	if mirror.CanRollBack(s.Link) {
		for _, m := range mirror.Unfinished(s.Link, s.Mirrors()) {
			s.Fail(m.Topic, mirror.ErrRollbackInterrupted)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	if state.Publish(s.Findings); len(s.Problems) > 0 && len(before.Problems) == 0 {
		s.Log.Warn("link has a problem", "link", s.Link.Name, "problem", s.ProblemTexts()[0])
	}
}

// syncAll copies topics, configs, items and group offsets once.
func syncAll(ctx context.Context, s *Turn) error {
	switch {
	case s.Link.State == linkapi.Reversing:
		return errors.New("the reverse was interrupted; run sluice link reverse again")
	case s.Link.From == "", s.Link.State == linkapi.RolledBack, s.Link.State == linkapi.Stopping:
		return nil
	case len(s.Mirrors(linkapi.Frozen)) > 0 && s.Link.State != linkapi.Rehearsing && !mirror.CanRollBack(s.Link):
		return errors.New("an interrupted operation has frozen topics; run it again, or make them writable here with sluice link failover")
	case s.Link.State == linkapi.Mirroring:
		first := len(s.Problems)
		s.Fail("", syncMirroring(ctx, s))
		if !s.View().NeedsSource(s.Link) {
			noteLinkProblems(&s.Findings, first)
		}
		return nil
	}
	s.State.Checkpoints.lostSource()
	topics, err := s.ReadSource(ctx)
	if err != nil {
		if s.Link.State == linkapi.Promoted { // the source may be gone for good
			s.Note("producers that still write to the source are not noticed: %s", err)
			return nil
		}
		return err
	}
	WatchEnds(ctx, s, topics)
	return resumeForRolledBack(ctx, s.Session, topics)
}

func syncMirroring(ctx context.Context, s *Turn) error {
	p := s.NewPass()
	err := p.Run(ctx)
	if p.Topics == nil {
		return err
	}
	if p.next != nil {
		p.State.TopicProblems = slices.DeleteFunc(slices.Clone(s.Problems), func(f finding.Problem) bool { return f.Topic == "" })
	}
	WatchEnds(ctx, s, p.Topics)
	if stored, _ := linkmeta.FindLink(s.View().Image, s.Link.Name); stored.Cluster != s.Link.Cluster { // the source has a successor
		s.Fail("", s.Save(ctx))
	}
	return cmp.Or(err, p.State.Checkpoints.stalled(p.Copied))
}

// WatchEnds notes the source's end offsets, and finds producers that a promotion has left behind.
func WatchEnds(ctx context.Context, s *Turn, topics map[string]cluster.Topic) {
	mirrors := slices.DeleteFunc(s.Mirrors(), func(m mirror.Topic) bool {
		reversed := m.State == linkapi.Promoted && !m.Rehearsal && s.Export.Mirrors[m.Topic].Generation >= m.Generation
		return reversed || m.CheckIn(topics) != nil
	})
	asked, state := time.Now(), s.State
	ends, err := s.Source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...))
	gaps := sourceGaps(ctx, s.Session, ends)
	if err != nil {
		s.Note("%s", finding.AtSource("list offsets", err))
	} else {
		state.locked(func() { state.last.Ends, state.last.Gaps, state.last.Seen = ends, gaps, asked })
	}
	for _, m := range mirrors {
		for _, id := range mirror.PartitionsOf(m) {
			if m.State != linkapi.Promoted {
				continue
			}
			copied := linkapi.LinkPartition{Topic: id.Topic, Partition: id.Index, End: mirror.OffsetAt(m.Ends, id.Index)}
			switch end := s.View().GapsAtSource(gaps, copied).Past(copied.End); {
			case ends[id] <= end:
			case s.View().CopiedBack(id): // backLoop tells copies from late writes
			case m.Failover:
				s.Note("%s: offsets %d to %d of the source were not copied", id, end, ends[id]-1)
			default:
				text := fmt.Sprintf("a producer wrote to the source after the promotion, and offsets %d to %d are not here; move it, and send them again", end, ends[id]-1)
				s.Fail(m.Topic, session.LeftBehind.Record(ctx, s.Node, id, text))
			}
		}
	}
}

// sourceGaps returns the offset gaps of a source that has had a recovery, as far as it tells them.
func sourceGaps(ctx context.Context, s *session.Session, ends cluster.Offsets) gapquery.Gaps {
	if len(s.Export.Lineage) <= 1 {
		return nil
	}
	var from kadm.Offsets
	for id := range ends {
		from.AddOffset(id.Topic, id.Index, 0, -1)
	}
	gaps, _ := gapquery.From(ctx, s.Source.Client, from)
	return gaps
}

// noteLinkProblems turns into notes the problems from first on that are not about one topic.
func noteLinkProblems(f *finding.Findings, first int) {
	later := slices.Clone(f.Problems[first:])
	f.Problems = f.Problems[:first]
	for _, p := range later {
		if p.Topic == "" {
			f.Note("all topics are promoted, so only new topics and late writes at the source may be missed: %s", p.Text)
		} else {
			f.Problems = append(f.Problems, p)
		}
	}
}

// resumeForRolledBack has a promoted link mirror again once a topic that has gone back is deleted here.
func resumeForRolledBack(ctx context.Context, s *session.Session, topics map[string]cluster.Topic) error {
	if s.Link.State != linkapi.Promoted || !mirror.CanRollBack(s.Link) {
		return nil
	}
	deleted := s.View().DeletedMirrors(s.Link.Name)
	missing := newTopicPlanner(s, new(finding.Findings)).missing(topics)
	if !slices.ContainsFunc(missing, func(m mirror.Topic) bool { return deleted[m.Topic].RolledBack }) {
		return nil
	}
	resumed := s.Link
	resumed.State = linkapi.Mirroring
	return s.Put(ctx, resumed.Change())
}
