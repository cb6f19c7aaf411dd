package syncer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	// compareWait is how long a pass waits for the leaders to compare their logs with a restarted source.
	compareWait = 4 * time.Second
	// storePointEvery bounds the writes to the metadata for a point alone.
	storePointEvery = 30 * time.Second
)

// Pass copies all but the records, once. It reads everything before it changes anything, so that
// it can tell an older source. It needs the link's turn.
type Pass struct {
	*Turn

	Topics     map[string]cluster.Topic
	Plan       TopicPlan
	items      linkmeta.Items
	complete   []string        // kinds of items
	held       map[string]bool // see moved.Decision
	split      map[string]moved.Split
	next       *Checkpoint
	groupsErr  error
	offsetsErr error           // next is unusable
	reached    linkmeta.Source // when all was read
	Copied     copyState
	Attempted  map[string]*cluster.Group // those whose offsets it has tried to copy
	// OffsetProblems counts the last of the problems that run has added: those about group offsets.
	OffsetProblems int
}

// NewPass returns a pass that has read nothing yet.
func (s *Turn) NewPass() *Pass { return &Pass{Turn: s} }

// Run returns an error if it has copied nothing new. Other problems are added to the session.
func (p *Pass) Run(ctx context.Context) error {
	problems := len(p.Problems)
	if err := p.read(ctx); err != nil {
		p.State.Checkpoints.lostSource()
		p.Fail("", p.ApplyCheckpoint(ctx)) // its records may have arrived since
		return err
	}
	if err := p.guard(ctx); err != nil {
		p.State.Checkpoints.Pending = nil
		return err
	}
	if err := p.follow(ctx); err != nil {
		return err
	}
	p.Fail("", p.copyItems(ctx)) // first, as the brokers' defaults decide which topics are valid
	p.Fail("", p.Plan.Apply(ctx, p.Session))
	if len(p.Plan.Create)+len(p.Plan.grow)+len(p.Plan.Alter) > 0 { // for their scaling histories
		p.Fail("", p.copyItems(ctx))
	}
	metadataProblems := len(p.Problems)
	p.Fail("", finding.AtSource("read group offsets", p.groupsErr))
	if p.offsetsErr != nil {
		p.Note("%s", finding.AtSource("list offsets", p.offsetsErr))
	} else {
		p.next.whole = !slices.ContainsFunc(p.Problems[problems:], func(f finding.Problem) bool { return f.Topic == "" })
		p.State.Checkpoints.add(p.next)
	}
	before := p.State.Checkpoints.Applied
	p.Fail("", p.ApplyCheckpoint(ctx))
	if c := p.State.Checkpoints.Applied; c != before && c.allGroups {
		p.Fail("", DropDeletedCommits(ctx, p.Turn, c.Groups, mirror.AnyTopic))
		p.Plan.applyShrinks(ctx, p.Session, c.Ends)
	}
	p.Fail("", p.storeCopiedOffsets(ctx))
	p.OffsetProblems = len(p.Problems) - metadataProblems
	return p.follow(ctx)
}

func (p *Pass) read(ctx context.Context) (err error) {
	began := time.Now()
	if p.Topics, err = p.ReadSource(ctx); err != nil {
		return err
	}
	p.State.Checkpoints.sawSource(began, p.Export.Incarnation)
	if err := mirror.Unusable(p.Export); err != nil && p.Link.Standby {
		return err
	}
	p.Plan = PlanTopics(ctx, p.Session, p.Topics)
	mirrors := p.followed(p.Topics)
	p.readItems(ctx)
	p.next = &Checkpoint{at: began, since: p.State.Checkpoints.since}
	p.readPositions(ctx, mirrors)
	if err := p.readEnds(ctx); err != nil {
		return err
	}
	return p.readProgress(ctx)
}

// followed returns the topics that are copied, or about to be, with the source's partition counts.
func (p *Pass) followed(topics map[string]cluster.Topic) []mirror.Topic {
	list := newTopicPlanner(p.Session, new(finding.Findings)).missing(topics)
	for _, m := range p.Mirrors(linkapi.Mirroring) {
		t, exists := topics[m.Topic]
		if t.Err == nil { // else asking for its offsets fails too
			m.Partitions = len(t.Routes)
		}
		if exists && (t.Err != nil || m.CheckIn(topics) == nil) {
			list = append(list, m)
		}
	}
	return list
}

// readPositions reads all that says how far consumers are.
func (p *Pass) readPositions(ctx context.Context, mirrors []mirror.Topic) {
	var trimmed, positions []partition.ID
	for _, m := range mirrors {
		if consistent.HoldsPositions(m.Topic) {
			positions = append(positions, mirror.PartitionsOf(m)...)
		} else if mirror.TrimWaits(p.Link, m.Topic) {
			trimmed = append(trimmed, mirror.PartitionsOf(m)...)
		}
	}
	var startsErr, positionsErr error
	p.next.Groups, p.groupsErr = session.ReadGroups(ctx, p.Session, p.Source, mirrors)
	p.next.allGroups = p.groupsErr == nil
	p.next.Starts, startsErr = p.Source.List(ctx, cluster.LogStart, trimmed)
	p.next.Positions, positionsErr = p.Source.List(ctx, cluster.HighWatermark, positions)
	p.offsetsErr = cmp.Or(startsErr, positionsErr)
	p.next.Committing = (len(p.next.Groups) > 0 || p.next.Any()) && mayBeCommitting(ctx, p.Source)
}

// mayBeCommitting also holds if the cluster shows no transaction, as it may hide them from the link.
func mayBeCommitting(ctx context.Context, c *cluster.Cluster) bool {
	listed, err := c.Transactions(ctx, "Ongoing", "PrepareCommit")
	for _, t := range listed {
		if t.State != "Ongoing" {
			return true
		}
	}
	return err != nil || len(listed) == 0
}

// readEnds lists the topics again, as consistent.Cut requires.
func (p *Pass) readEnds(ctx context.Context) error {
	topics, _, err := p.Source.Topics(ctx)
	if err != nil {
		return finding.AtSource("list topics", err)
	}
	mirrors := slices.DeleteFunc(p.followed(topics), func(m mirror.Topic) bool { return consistent.HoldsPositions(m.Topic) })
	p.next.Ends, err = p.Source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...))
	p.offsetsErr = cmp.Or(p.offsetsErr, err)
	return nil
}

// readProgress also makes sure that all answers were of one incarnation of the source.
func (p *Pass) readProgress(ctx context.Context) error {
	if !p.Link.Standby || len(p.Export.Lineage) == 0 {
		p.reached = p.FollowedSource()
		return nil
	}
	commits := p.Source.Commits(ctx)
	e, err := p.Source.Export(ctx, linkmeta.ExportRequest{Brief: true})
	if err != nil {
		return finding.AtSource("describe the cluster", err)
	}
	if e.Incarnation != p.Export.Incarnation || e.Lineage.Compare(p.Export.Lineage) != lineage.Same {
		return errors.New("a node of the source has just started")
	}
	p.reached = linkmeta.Source{Lineage: e.Lineage, Progress: e.Progress, Commits: commits}
	return mirror.Unusable(e)
}

// AskCopy asks the leaders here how far they are.
func (p *Pass) AskCopy(ctx context.Context) {
	p.Copied.asked = time.Now()
	p.Copied.Reports, _ = p.AskLeaders(ctx, session.PeerRequest{Link: p.Link.Name}) // a missing report is waited for
}

// guard returns an error unless following the source takes nothing from a standby.
func (p *Pass) guard(ctx context.Context) error {
	if !p.Link.Standby {
		return nil
	}
	if err := p.recallCopiedOffsets(ctx); err != nil {
		return err
	}
	followed := p.FollowedSource()
	d := mirror.StalenessOf(followed, p.Export)
	uncompared := backoff.Retry(ctx, cluster.Poll.For(time.Until(p.next.since.Add(compareWait))), func() error {
		p.AskCopy(ctx)
		return p.next.uncompared(p.Copied)
	})
	ahead := surplus{partitions: divergedPartitions(p.Copied)}
	fewerCommits := p.reached.Commits > 0 && p.reached.Commits < followed.Commits
	if !d.Records && !fewerCommits && len(ahead.partitions) == 0 {
		return nil
	}
	if d.Metadata {
		_, changed := p.planItems()
		ahead.addMetadata(p.Plan, changed)
	}
	ours, err := session.ReadGroups(ctx, p.Session, p.Local, p.followed(p.Topics))
	if p.groupsErr == nil {
		ahead.addGroups(ours, p.next.Groups, p.State.Committed)
	}
	followed.Older = p.Export.Lineage
	p.Fail("", StoreSource(ctx, p.Session, followed))
	if err := ahead.verdict(p.Link.Name, p.Export.Lineage); err != nil {
		return err
	}
	leaderless := session.AllReported(p.Copied.Reports, p.Mirrors(linkapi.Mirroring)...)
	if err = cmp.Or(err, p.groupsErr, p.offsetsErr, p.unread(), leaderless, uncompared); err != nil {
		return fmt.Errorf("the source may be older than this standby, and is being compared: %w", err)
	}
	return nil
}

// unread is a failure to read the source's metadata.
func (p *Pass) unread() error {
	if at := slices.IndexFunc(p.Problems, func(f finding.Problem) bool { return f.Topic == "" }); at >= 0 {
		return errors.New(p.Problems[at].Text)
	}
	return nil
}

// follow stores how far the source is. What moves all the time is stored only now and then.
func (p *Pass) follow(ctx context.Context) error {
	stored := linkmeta.FindSource(p.View().Image, p.Link.Name)
	p.State.commits = p.reached.Commits
	p.reached.Brokers = p.Export.Brokers
	p.reached.Point = p.FollowedSource().Point
	same := stored.Progress == p.reached.Progress && stored.Older == nil && stored.Commits <= p.reached.Commits
	if same && p.reached.Point.Sub(stored.Point) < storePointEvery {
		return nil
	}
	return StoreSource(ctx, p.Session, p.reached)
}

// FollowedSource is the stored Source with what is newer in memory. It needs the link's turn.
func (s *Turn) FollowedSource() linkmeta.Source {
	state := s.State
	source := linkmeta.FindSource(s.View().Image, s.Link.Name)
	source.Commits = cmp.Or(state.commits, source.Commits)
	source.Point = mirror.Later(source.Point, state.Checkpoints.point).UTC()
	return source
}

// StoreSource stores what the link knows of its source, if that has changed.
func StoreSource(ctx context.Context, s *session.Session, source linkmeta.Source) error {
	change := source.Change(s.Link.Name)
	if stored, _ := s.View().Object(change.Kind, change.Name); bytes.Equal(stored.Value, change.Value) {
		return nil
	}
	return s.Put(ctx, change)
}

// ApplyCheckpoint applies the newest checkpoint whose records are here. It does not ask the source.
func (p *Pass) ApplyCheckpoint(ctx context.Context) error {
	queue := &p.State.Checkpoints
	defer p.State.locked(func() { p.State.last.Point = queue.point })
	p.AskCopy(ctx)
	c := queue.step(p.Copied)
	if c == nil {
		return nil
	}
	if err := p.Connect(); p.Local == nil {
		return err
	}
	p.Attempted = c.Groups
	if err := CopyCommits(ctx, p.Turn, c.Groups); err != nil {
		return err
	}
	p.release(ctx, c)
	queue.done(c, p.Copied)
	if c.whole && !p.Skips("groups") {
		p.State.locked(func() { p.State.last.Synced = c.at })
	}
	return nil
}

// release has the leaders follow c. The next checkpoint makes up for one that does not.
func (p *Pass) release(ctx context.Context, c *Checkpoint) {
	for some := range slices.Chunk(c.releases(p.Copied), cluster.RequestPartitions) {
		_, _ = p.AskLeaders(ctx, session.PeerRequest{Link: p.Link.Name, Releases: some})
	}
}

// SkipCheckpoints moves the link's point to this pass. The caller has copied all that the source has.
func (p *Pass) SkipCheckpoints() {
	p.State.Checkpoints.Pending = nil
	p.State.Checkpoints.point = p.next.at
}

// AcceptSource lets a source that is older overwrite the standby's metadata and offsets.
func AcceptSource(ctx context.Context, s *Turn) error {
	if s.Link.State != linkapi.Mirroring {
		return errors.New("resume the link without --accept-source first, so that it compares its records")
	}
	p := s.NewPass()
	if err := p.read(ctx); err != nil {
		return err
	}
	err := p.guard(ctx)
	if diverged := divergedPartitions(p.Copied); len(diverged) > 0 {
		return fmt.Errorf("only this standby has records of %s; save what you need, delete those topics here, and run this again", finding.Some(diverged))
	}
	if !errors.Is(err, ErrOlder) {
		return err
	}
	if err := cmp.Or(p.next.uncompared(p.Copied), ctx.Err()); err != nil {
		return fmt.Errorf("%w; see sluice link status", err)
	}
	return p.follow(ctx)
}

// ReleaseIdle copies the positions and trims of topics that rest at ends, even if the link's others lag.
func ReleaseIdle(ctx context.Context, p *Pass, ends cluster.Offsets) {
	var c Checkpoint
	c.Starts, c.Positions, c.Ends = maps.Clone(p.next.Starts), cluster.Offsets{}, cluster.Offsets{}
	c.Starts.KeepThoseOf(ends)
	for id, end := range ends {
		if consistent.HoldsPositions(id.Topic) {
			c.Positions[id] = end
		} else {
			c.Ends[id] = end
		}
	}
	p.AskCopy(ctx)
	if c.waitsFor(p.Copied) == nil {
		p.release(ctx, &c)
		awaitCopy(ctx, p.Session, c.Positions)
	}
}

// StartNewGroups puts groups whose first offsets still wait for their records at the log start.
// Without an offset, auto.offset.reset=latest would skip that input.
func StartNewGroups(ctx context.Context, p *Pass, wanted func(topic string) bool) error {
	pending := p.State.Checkpoints.Pending
	if len(pending) == 0 {
		return nil
	}
	if err := p.Connect(); p.Local == nil {
		return err
	}
	ours, err := session.ReadGroups(ctx, p.Session, p.Local, p.Mirrors(linkapi.Mirroring))
	if err != nil {
		return err
	}
	fresh := map[string]*cluster.Group{}
	for name, g := range pending[len(pending)-1].Groups {
		for id := range g.Commits {
			if wanted(id.Topic) && !ours[name].Has(id) {
				fresh[name] = cmp.Or(fresh[name], g.Empty())
				fresh[name].Commits[id] = cluster.Commit{Offset: p.Copied.Reports[id].Start}
				p.Note("group %s reads %s from its start, as its offsets were still waiting for records", name, id.Topic)
			}
		}
	}
	return CopyCommits(ctx, p.Turn, fresh)
}
