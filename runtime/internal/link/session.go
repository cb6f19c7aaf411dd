package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/offsetgap/gapquery"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

const (
	// A sync pass is followed by a pause of four times its length, within these bounds.
	syncEvery, syncEveryMax = time.Second, 10 * time.Second
	syncTimeout             = 2 * time.Minute
	// findingsMax bounds each list of problems or notes in an answer.
	findingsMax = 100
)

// session is one goroutine's work on a link: an operation, or the sync loop.
type session struct {
	*Service
	findings
	link          linkmeta.Link
	source, local *cluster // nil before connect
	export        linkmeta.Export
	standby       *linkmeta.Standby // nil before readSource, and for other links
	progress      func(format string, args ...any)
	recalled      bool // see recallCopiedOffsets
	awaitsSource  bool // the next readSource waits for Kafka's coordinators
}

// findings are what a session has to tell. A problem keeps something from being copied, and holds
// up a promotion. A note does neither.
type findings struct {
	problems []problem
	notes    []string
	// noteKinds is by text; see addNote.
	noteKinds map[string]string
}

type problem struct{ topic, text string } // topic is "" for the whole link

func (p problem) String() string { return strings.TrimPrefix(p.topic+": "+p.text, ": ") }

func (f *findings) fail(topic string, err error) {
	if err != nil {
		f.problems = append(f.problems, problem{topic, describe(err)})
	}
}

func (f *findings) note(format string, args ...any) {
	f.addNote(format, describe(fmt.Errorf(format, args...)))
}

func (f *findings) problemTexts() (texts []string) {
	for _, p := range f.problems {
		texts = append(texts, p.String())
	}
	return bounded(texts)
}

// bounded sorts lines, drops repeats, and keeps findingsMax of them.
func bounded(lines []string) []string {
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	if more := len(lines) - findingsMax; more > 0 {
		return append(lines[:findingsMax], fmt.Sprintf("and %d more", more))
	}
	return lines
}

func (s *Service) newSession(l linkmeta.Link) *session {
	return &session{Service: s, link: l, progress: func(string, ...any) {}}
}

func (s *session) connect() (err error) {
	if s.local == nil {
		if s.local, err = connect(s.Clients.ForNode, ""); err == nil {
			s.local.hidesLag = hidesLag(s.link)
		}
	}
	if s.source == nil && s.link.From != "" && err == nil {
		s.source, err = connectSource(s.link)
	}
	return err
}

func (s *session) close() {
	for _, c := range []*cluster{s.source, s.local} {
		if c != nil {
			c.close()
		}
	}
}

// save stores the link, with changes after it.
func (s *session) save(ctx context.Context, changes ...controller.ObjectChange) error {
	err := s.put(ctx, append([]controller.ObjectChange{s.link.Change()}, changes...)...)
	if err == nil {
		s.link, _ = linkmeta.FindLink(s.view().Image, s.link.Name)
	}
	return err
}

func (s *session) mirrors(states ...linkapi.State) []mirror {
	return s.view().of(s.link.Name, states...)
}

func (s *session) skips(what string) bool { return slices.Contains(s.link.Skip, what) }

// topicFilter selects the link's topics. A standby also has those that sluice keeps state in.
func (s *session) topicFilter() func(string) bool { return topicFilter(s.link) }

func topicFilter(l linkmeta.Link) func(string) bool {
	wanted, _ := linkapi.Filter(l.Topics, l.Exclude) // checkSettings has compiled them
	allowed, _ := linkapi.Filter(nil, l.Exclude)
	return func(topic string) bool {
		return wanted(topic) || l.Standby && inventory.RoleOf(topic) != inventory.Records && allowed(topic)
	}
}

// readSource returns the source's topics, and refreshes its export.
func (s *session) readSource(ctx context.Context) (topics map[string]sourceTopic, err error) {
	if err := cmp.Or(s.view().fenced(s.link), s.connect()); err != nil {
		return nil, err
	}
	if s.source == nil {
		return nil, errors.New("this link is an unfinished import; run sluice import kafka-logs again, or delete the link")
	}
	followed := linkmeta.FindSource(s.view().Image, s.link.Name)
	topics, id, err := s.source.topics(ctx)
	if err != nil && id != "" && s.source.descendsFrom(ctx, followed.Lineage) {
		s.source.id = id
		topics, id, err = s.source.topics(ctx)
	}
	if err != nil {
		return nil, atSource("list topics", err)
	}
	if s.link.Standby && s.standby == nil {
		_, own, err := s.local.topics(ctx)
		if err != nil {
			return nil, err
		}
		s.standby = &linkmeta.Standby{Cluster: own, Link: s.link.Name}
	}
	var export linkmeta.Export
	err = askAnyBroker(ctx, func(ctx context.Context) (err error) {
		export, err = s.source.export(ctx, linkmeta.ExportRequest{
			Secrets: s.link.Standby, Known: s.export.Sum, KnownAt: s.export.Progress, Standby: s.standby, Since: followed.Progress,
		})
		return err
	})
	if err != nil {
		return nil, atSource("describe the cluster", err)
	}
	if export.Cluster == s.view().ClusterID {
		return nil, invalid("%s is this cluster, or a copy of its data; a link is created on the cluster that gets the records", s.link.From)
	}
	if export.Sum == s.export.Sum {
		export.Secrets = s.export.Secrets
	}
	s.export, s.link.Cluster = export, id
	if s.awaitsSource && export.Cluster == "" {
		s.awaitsSource = false
		awaitCoordinators(ctx, s)
	}
	return topics, nil
}

// syncState is what the coordinator remembers of a link between sessions.
type syncState struct {
	// turn is held by the session that may change the link, and guards the fields up to wake.
	turn          chan struct{}
	committed     map[string]offsets // by group: what the link has written; see also claimNewOffsets
	checkpoints   checkpoints
	commits       int64     // see linkmeta.Source
	topicProblems []problem // of the last pass that the source answered
	lastLook      look      // of the last attempt to promote

	wake chan struct{} // ends the pause between two passes
	back backState

	mu        sync.Mutex
	interrupt context.CancelFunc // ends the running sync pass
	last      syncReport
}

// syncReport is the outcome of the last pass.
type syncReport struct {
	findings
	synced time.Time // when all group offsets were last copied
	point  time.Time // see linkmeta.Source
	passed bool      // on this node
	ends   offsets   // at the source
	gaps   gapquery.Gaps
	seen   time.Time
}

func (s *Service) syncOf(link string) *syncState {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.syncs[link] == nil {
		s.syncs[link] = &syncState{turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), committed: map[string]offsets{}, interrupt: func() {}}
	}
	return s.syncs[link]
}

// locked calls fn with mu held, and returns the last report.
func (st *syncState) locked(fn func()) syncReport {
	st.mu.Lock()
	defer st.mu.Unlock()
	fn()
	return st.last
}

func (st *syncState) report() syncReport { return st.locked(func() {}) }

func (st *syncState) publish(f findings) {
	st.locked(func() { st.last.findings, st.last.passed = f, true })
}

// acquire takes the turn for an operation. It does not wait for a pass, which may hang on the source.
func (st *syncState) acquire(ctx context.Context) error {
	for {
		st.locked(func() { st.interrupt() })
		select {
		case st.turn <- struct{}{}:
			return nil
		case <-time.After(reconcileEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (st *syncState) release() { <-st.turn }

// reset forgets the source. It needs the turn.
func (st *syncState) reset() {
	st.committed = map[string]offsets{}
	st.checkpoints = checkpoints{}
	st.commits = 0
	st.topicProblems = nil
	st.locked(func() { st.last = syncReport{} })
}

// hurry asks for a pass now.
func (st *syncState) hurry() { task.Notify(st.wake) }

// syncLoop copies all but the records, until ctx ends.
func syncLoop(ctx context.Context, run *service.Run, s *session) {
	defer s.close()
	state := s.syncOf(s.link.Name)
	syncing := newWork(run, "copying the topics and offsets", s.link.Name)
	syncing.Limit = syncLimit
	defer syncing.Done()
	if s.link.State == linkapi.Paused {
		syncing.Blocked(errPaused)
	}
	for run.Proceed() && ctx.Err() == nil {
		began := time.Now()
		select {
		case state.turn <- struct{}{}:
			if s.view().needsSource(s.link) { // else the source may be gone, and is waited for in vain
				syncing.Begin()
			}
			syncPass(ctx, s, state)
			if last := state.report(); s.link.State != linkapi.Paused {
				syncing.Attempted(last.err())
			}
		default:
		}
		select {
		case <-time.After(min(max(4*time.Since(began), syncEvery), syncEveryMax)):
		case <-state.wake:
		case <-ctx.Done():
		}
	}
}

func syncPass(ctx context.Context, s *session, state *syncState) {
	defer state.release()
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	before := state.locked(func() { state.interrupt = cancel })
	if now, _ := linkmeta.FindLink(s.view().Image, s.link.Name); now.Version != s.link.Version {
		return
	}
	s.findings = findings{}
	if !before.passed && !s.view().needsSource(s.link) { // status does not wait for a source that may be gone
		state.publish(s.findings)
	}
	_, obsolete := s.view().recorded(s.link.Name)
	if s.link.State != linkapi.Rehearsing {
		obsolete = append(obsolete, savepointParts(s)...)
	}
	s.fail("", s.put(ctx, deletions(obsolete)...))
	s.fail("", advanceCutover(ctx, s))
	s.fail("", recordCompaction(ctx, s))
	s.fail("", syncAll(ctx, s))
	if canRollBack(s.link) {
		for _, m := range unfinished(s.link, s.mirrors()) {
			s.fail(m.Topic, errRollbackInterrupted)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	if state.publish(s.findings); len(s.problems) > 0 && len(before.problems) == 0 {
		s.Log.Warn("link has a problem", "link", s.link.Name, "problem", s.problemTexts()[0])
	}
}

// syncAll copies topics, configs, items and group offsets once.
func syncAll(ctx context.Context, s *session) error {
	switch {
	case s.link.State == linkapi.Reversing:
		return errors.New("the reverse was interrupted; run sluice link reverse again")
	case s.link.From == "", s.link.State == linkapi.RolledBack, s.link.State == linkapi.Stopping:
		return nil
	case len(s.mirrors(linkapi.Frozen)) > 0 && s.link.State != linkapi.Rehearsing && !canRollBack(s.link):
		return errors.New("an interrupted operation has frozen topics; run it again, or make them writable here with sluice link failover")
	case s.link.State == linkapi.Mirroring:
		first := len(s.problems)
		s.fail("", syncMirroring(ctx, s))
		if !s.view().needsSource(s.link) {
			s.noteLinkProblems(first)
		}
		return nil
	}
	s.syncOf(s.link.Name).checkpoints.lostSource()
	topics, err := s.readSource(ctx)
	if err != nil {
		if s.link.State == linkapi.Promoted { // the source may be gone for good
			s.note("producers that still write to the source are not noticed: %s", err)
			return nil
		}
		return err
	}
	watchEnds(ctx, s, topics)
	return resumeForRolledBack(ctx, s, topics)
}

func syncMirroring(ctx context.Context, s *session) error {
	p := s.newPass()
	err := p.run(ctx)
	if p.topics == nil {
		return err
	}
	if p.next != nil {
		p.state.topicProblems = slices.DeleteFunc(slices.Clone(s.problems), func(f problem) bool { return f.topic == "" })
	}
	watchEnds(ctx, s, p.topics)
	if stored, _ := linkmeta.FindLink(s.view().Image, s.link.Name); stored.Cluster != s.link.Cluster { // the source has a successor
		s.fail("", s.save(ctx))
	}
	return cmp.Or(err, p.state.checkpoints.stalled(p.copied))
}

// watchEnds notes the source's end offsets, and finds producers that a promotion has left behind.
func watchEnds(ctx context.Context, s *session, topics map[string]sourceTopic) {
	mirrors := slices.DeleteFunc(s.mirrors(), func(m mirror) bool {
		reversed := m.State == linkapi.Promoted && !m.Rehearsal && s.export.Mirrors[m.Topic].Generation >= m.Generation
		return reversed || m.checkIn(topics) != nil
	})
	asked, state := time.Now(), s.syncOf(s.link.Name)
	ends, err := s.source.list(ctx, highWatermark, partitionsOf(mirrors...))
	gaps := sourceGaps(ctx, s, ends)
	if err != nil {
		s.note("%s", atSource("list offsets", err))
	} else {
		state.locked(func() { state.last.ends, state.last.gaps, state.last.seen = ends, gaps, asked })
	}
	for _, m := range mirrors {
		for _, id := range partitionsOf(m) {
			if m.State != linkapi.Promoted {
				continue
			}
			copied := linkapi.LinkPartition{Topic: id.Topic, Partition: id.Index, End: offsetAt(m.Ends, id.Index)}
			switch end := s.view().gapsAtSource(gaps, copied).Past(copied.End); {
			case ends[id] <= end:
			case s.view().copiedBack(id): // backLoop tells copies from late writes
			case m.Failover:
				s.note("%s: offsets %d to %d of the source were not copied", id, end, ends[id]-1)
			default:
				text := fmt.Sprintf("a producer wrote to the source after the promotion, and offsets %d to %d are not here; move it, and send them again", end, ends[id]-1)
				s.fail(m.Topic, leftBehind.record(ctx, s.Service, id, text))
			}
		}
	}
}
