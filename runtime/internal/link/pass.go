package link

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
)

const (
	// compareWait is how long a pass waits for the leaders to compare their logs with a restarted source.
	compareWait = 4 * time.Second
	// storePointEvery bounds the writes to the metadata for a point alone.
	storePointEvery = 30 * time.Second
)

// pass copies all but the records, once. It reads everything before it changes anything, so that
// it can tell an older source. It needs the link's turn.
type pass struct {
	*session
	state *syncState

	topics     map[string]sourceTopic
	plan       topicPlan
	items      linkmeta.Items
	complete   []string        // kinds of items
	held       map[string]bool // see moved.Decision
	split      map[string]moved.Split
	next       *checkpoint
	groupsErr  error
	offsetsErr error           // next is unusable
	reached    linkmeta.Source // when all was read
	copied     copyState
	attempted  map[string]*group // those whose offsets it has tried to copy
	// offsetProblems counts the last of the problems that run has added: those about group offsets.
	offsetProblems int
}

func (s *session) newPass() *pass { return &pass{session: s, state: s.syncOf(s.link.Name)} }

// run returns an error if it has copied nothing new. Other problems are added to the session.
func (p *pass) run(ctx context.Context) error {
	problems := len(p.problems)
	if err := p.read(ctx); err != nil {
		p.state.checkpoints.lostSource()
		p.fail("", p.applyCheckpoint(ctx)) // its records may have arrived since
		return err
	}
	if err := p.guard(ctx); err != nil {
		p.state.checkpoints.pending = nil
		return err
	}
	if err := p.follow(ctx); err != nil {
		return err
	}
	p.fail("", p.copyItems(ctx)) // first, as the brokers' defaults decide which topics are valid
	p.fail("", p.plan.apply(ctx, p.session))
	if len(p.plan.create)+len(p.plan.grow)+len(p.plan.alter) > 0 { // for their scaling histories
		p.fail("", p.copyItems(ctx))
	}
	metadataProblems := len(p.problems)
	p.fail("", atSource("read group offsets", p.groupsErr))
	if p.offsetsErr != nil {
		p.note("%s", atSource("list offsets", p.offsetsErr))
	} else {
		p.next.whole = !slices.ContainsFunc(p.problems[problems:], func(f problem) bool { return f.topic == "" })
		p.state.checkpoints.add(p.next)
	}
	before := p.state.checkpoints.applied
	p.fail("", p.applyCheckpoint(ctx))
	if c := p.state.checkpoints.applied; c != before && c.allGroups {
		p.fail("", dropDeletedCommits(ctx, p.session, c.groups, anyTopic))
		p.plan.applyShrinks(ctx, p.session, c.Ends)
	}
	p.fail("", p.storeCopiedOffsets(ctx))
	p.offsetProblems = len(p.problems) - metadataProblems
	return p.follow(ctx)
}

func (p *pass) read(ctx context.Context) (err error) {
	began := time.Now()
	if p.topics, err = p.readSource(ctx); err != nil {
		return err
	}
	p.state.checkpoints.sawSource(began, p.export.Incarnation)
	if err := unusable(p.export); err != nil && p.link.Standby {
		return err
	}
	p.plan = planTopics(ctx, p.session, p.topics)
	mirrors := p.followed(p.topics)
	p.readItems(ctx)
	p.next = &checkpoint{at: began, since: p.state.checkpoints.since}
	p.readPositions(ctx, mirrors)
	if err := p.readEnds(ctx); err != nil {
		return err
	}
	return p.readProgress(ctx)
}

// followed returns the topics that are copied, or about to be, with the source's partition counts.
func (p *pass) followed(topics map[string]sourceTopic) []mirror {
	list := p.topicPlanner(new(findings)).missing(topics)
	for _, m := range p.mirrors(linkapi.Mirroring) {
		t, exists := topics[m.Topic]
		if t.err == nil { // else asking for its offsets fails too
			m.partitions = len(t.routes)
		}
		if exists && (t.err != nil || m.checkIn(topics) == nil) {
			list = append(list, m)
		}
	}
	return list
}

// readPositions reads all that says how far consumers are.
func (p *pass) readPositions(ctx context.Context, mirrors []mirror) {
	var trimmed, positions []partition.ID
	for _, m := range mirrors {
		if holdsPositions(m.Topic) {
			positions = append(positions, partitionsOf(m)...)
		} else if trimWaits(p.link, m.Topic) {
			trimmed = append(trimmed, partitionsOf(m)...)
		}
	}
	var startsErr, positionsErr error
	p.next.groups, p.groupsErr = readGroups(ctx, p.session, p.source, mirrors)
	p.next.allGroups = p.groupsErr == nil
	p.next.Starts, startsErr = p.source.list(ctx, logStart, trimmed)
	p.next.Positions, positionsErr = p.source.list(ctx, highWatermark, positions)
	p.offsetsErr = cmp.Or(startsErr, positionsErr)
	p.next.Committing = (len(p.next.groups) > 0 || p.next.Any()) && mayBeCommitting(ctx, p.source)
}

// mayBeCommitting also holds if the cluster shows no transaction, as it may hide them from the link.
func mayBeCommitting(ctx context.Context, c *cluster) bool {
	listed, err := c.transactions(ctx, "Ongoing", "PrepareCommit")
	for _, t := range listed {
		if t.State != "Ongoing" {
			return true
		}
	}
	return err != nil || len(listed) == 0
}

// readEnds lists the topics again, as consistent.Cut requires.
func (p *pass) readEnds(ctx context.Context) error {
	topics, _, err := p.source.topics(ctx)
	if err != nil {
		return atSource("list topics", err)
	}
	mirrors := slices.DeleteFunc(p.followed(topics), func(m mirror) bool { return holdsPositions(m.Topic) })
	p.next.Ends, err = p.source.list(ctx, highWatermark, partitionsOf(mirrors...))
	p.offsetsErr = cmp.Or(p.offsetsErr, err)
	return nil
}

// readProgress also makes sure that all answers were of one incarnation of the source.
func (p *pass) readProgress(ctx context.Context) error {
	if !p.link.Standby || len(p.export.Lineage) == 0 {
		p.reached = p.followedSource()
		return nil
	}
	commits := p.source.commits(ctx)
	e, err := p.source.export(ctx, linkmeta.ExportRequest{Brief: true})
	if err != nil {
		return atSource("describe the cluster", err)
	}
	if len(e.Lineage) == 0 { // from a node that is not upgraded yet
		e = p.export
	}
	if e.Incarnation != p.export.Incarnation || e.Lineage.Compare(p.export.Lineage) != lineage.Same {
		return errors.New("a node of the source has just started")
	}
	p.reached = linkmeta.Source{Lineage: e.Lineage, Progress: e.Progress, Commits: commits}
	return unusable(e)
}

func (p *pass) askCopy(ctx context.Context) {
	p.copied.asked = time.Now()
	p.copied.reports, _ = p.askLeaders(ctx, PeerRequest{Link: p.link.Name}) // a missing report is waited for
}

// guard returns an error unless following the source takes nothing from a standby.
func (p *pass) guard(ctx context.Context) error {
	if !p.link.Standby {
		return nil
	}
	if err := p.recallCopiedOffsets(ctx); err != nil {
		return err
	}
	followed := p.followedSource()
	d := doubtAbout(followed, p.export)
	uncompared := retry(ctx, time.Until(p.next.since.Add(compareWait)), func() error {
		p.askCopy(ctx)
		return p.next.uncompared(p.copied)
	})
	ahead := surplus{partitions: divergedPartitions(p.copied)}
	fewerCommits := p.reached.Commits > 0 && p.reached.Commits < followed.Commits
	if !d.records && !fewerCommits && len(ahead.partitions) == 0 {
		return nil
	}
	if d.metadata {
		_, changed := p.planItems()
		ahead.addMetadata(p.plan, changed)
	}
	ours, err := readGroups(ctx, p.session, p.local, p.followed(p.topics))
	if p.groupsErr == nil {
		ahead.addGroups(ours, p.next.groups, p.state.committed)
	}
	followed.Older = p.export.Lineage
	p.fail("", p.storeSource(ctx, followed))
	if err := ahead.verdict(p.link.Name, p.export.Lineage); err != nil {
		return err
	}
	unled := allReported(p.copied.reports, p.mirrors(linkapi.Mirroring)...)
	if err = cmp.Or(err, p.groupsErr, p.offsetsErr, p.unread(), unled, uncompared); err != nil {
		return fmt.Errorf("the source may be older than this standby, and is being compared: %w", err)
	}
	return nil
}

// unread is a failure to read the source's metadata.
func (p *pass) unread() error {
	if at := slices.IndexFunc(p.problems, func(f problem) bool { return f.topic == "" }); at >= 0 {
		return errors.New(p.problems[at].text)
	}
	return nil
}

// follow stores how far the source is. What moves all the time is stored only now and then.
func (p *pass) follow(ctx context.Context) error {
	stored := linkmeta.FindSource(p.view().Image, p.link.Name)
	p.state.commits = p.reached.Commits
	p.reached.Brokers = p.export.Brokers
	p.reached.Point = p.followedSource().Point
	same := stored.Progress == p.reached.Progress && stored.Older == nil && stored.Commits <= p.reached.Commits
	if same && p.reached.Point.Sub(stored.Point) < storePointEvery {
		return nil
	}
	return p.storeSource(ctx, p.reached)
}

// followedSource is the stored Source with what is newer in memory. It needs the link's turn.
func (s *session) followedSource() linkmeta.Source {
	state := s.syncOf(s.link.Name)
	source := linkmeta.FindSource(s.view().Image, s.link.Name)
	source.Commits = cmp.Or(state.commits, source.Commits)
	source.Point = later(source.Point, state.checkpoints.point).UTC()
	return source
}

func (s *session) storeSource(ctx context.Context, source linkmeta.Source) error {
	change := source.Change(s.link.Name)
	if stored, _ := s.view().Object(change.Kind, change.Name); bytes.Equal(stored.Value, change.Value) {
		return nil
	}
	return s.put(ctx, change)
}

// applyCheckpoint applies the newest checkpoint whose records are here. It does not ask the source.
func (p *pass) applyCheckpoint(ctx context.Context) error {
	queue := &p.state.checkpoints
	defer p.state.locked(func() { p.state.last.point = queue.point })
	p.askCopy(ctx)
	c := queue.step(p.copied)
	if c == nil {
		return nil
	}
	if err := p.connect(); p.local == nil {
		return err
	}
	p.attempted = c.groups
	if err := copyCommits(ctx, p.session, c.groups); err != nil {
		return err
	}
	p.release(ctx, c)
	queue.done(c, p.copied)
	if c.whole && !p.skips("groups") {
		p.state.locked(func() { p.state.last.synced = c.at })
	}
	return nil
}

// release has the leaders follow c. The next checkpoint makes up for one that does not.
func (p *pass) release(ctx context.Context, c *checkpoint) {
	for some := range slices.Chunk(c.releases(p.copied), requestPartitions) {
		_, _ = p.askLeaders(ctx, PeerRequest{Link: p.link.Name, Releases: some})
	}
}

// acceptSource lets a source that is older overwrite the standby's metadata and offsets.
func acceptSource(ctx context.Context, s *session) error {
	if s.link.State != linkapi.Mirroring {
		return errors.New("resume the link without --accept-source first, so that it compares its records")
	}
	p := s.newPass()
	if err := p.read(ctx); err != nil {
		return err
	}
	err := p.guard(ctx)
	if diverged := divergedPartitions(p.copied); len(diverged) > 0 {
		return fmt.Errorf("only this standby has records of %s; save what you need, delete those topics here, and run this again", some(diverged))
	}
	if !errors.Is(err, errOlder) {
		return err
	}
	if err := cmp.Or(p.next.uncompared(p.copied), ctx.Err()); err != nil {
		return fmt.Errorf("%w; see sluice link status", err)
	}
	return p.follow(ctx)
}

// isAhead reports whether the last pass found that the standby has what its source lacks.
func (s *Service) isAhead(l linkmeta.Link) bool {
	return slices.ContainsFunc(s.syncOf(l.Name).report().problems, func(p problem) bool { return strings.HasPrefix(p.text, errOlder.Error()) })
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
