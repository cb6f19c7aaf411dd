package copyback

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	// backLagMax is how far the source may be behind before that is a problem.
	backLagMax = time.Minute
	// backTrimEvery is how often repartition topics are trimmed at the source.
	backTrimEvery = time.Minute
)

// backPause is the time between two steps that have caught up, or cannot reach the source.
var backPause = backoff.Policy{Min: 500 * time.Millisecond, Max: 4 * time.Second}

// backLoop is the continuous copy of one link. It also looks for late writes in partitions that
// were copied back earlier, where syncer.WatchEnds cannot tell them from copies.
type backLoop struct {
	s     *session.Session
	state *State
	work  *supervise.Work
	copy  *copyBack // nil while there are no topics

	failures             int  // of consecutive steps
	refreshed            bool // by the last step
	lags                 map[partition.ID]session.Lag
	groups               *groupsBack
	trims                finding.Findings
	nextGroups, nextTrim time.Time
}

// Loop runs until ctx ends. It never takes the link's turn.
func Loop(ctx context.Context, run *supervise.Run, s *session.Session, state *State) {
	defer s.Close()
	l := backLoop{s: s, state: state, work: session.NewWork(run, "copying back the topics", s.Link.Name)}
	l.work.Limit = session.SyncLimit
	defer l.work.Done()
	defer l.reset()
	for run.Proceed() && ctx.Err() == nil {
		if more := l.step(ctx); !more {
			_ = backPause.Wait(ctx, l.failures) // the loop checks ctx
		}
	}
	if _, exists := linkmeta.FindLink(s.View().Image, s.Link.Name); !exists || !s.Coordinates() {
		l.state.reset()
	}
}

func (l *backLoop) reset() {
	if l.copy != nil {
		l.copy.Release()
	}
	*l = backLoop{s: l.s, state: l.state, work: l.work}
}

func (l *backLoop) copies(m mirror.Topic) bool {
	return m.CopiesBack() && l.s.Link.State != linkapi.Paused
}

func (l *backLoop) step(ctx context.Context) (more bool) {
	ctx, end := l.state.beginStep(ctx)
	defer end()
	view := l.s.View()
	_ = l.s.Put(ctx, session.Deletions(obsoleteCheckpoints(view))...) // or the next step does
	mirrors := slices.DeleteFunc(view.Of(l.s.Link.Name, linkapi.Promoted), func(m mirror.Topic) bool {
		return !m.CopiesBack() && !slices.ContainsFunc(mirror.PartitionsOf(m), view.CopiedBack)
	})
	var report backReport
	if len(mirrors) > 0 {
		report, more = l.copyTopics(ctx, mirrors)
	}
	if len(mirrors) == 0 {
		l.reset()
	}
	if ctx.Err() == nil {
		l.state.publish(report)
		l.work.Attempted(report.Err())
	}
	if l.copy != nil && l.failures == 0 {
		l.refreshAhead(ctx, more)
	}
	if ctx.Err() != nil { // a rollback takes over
		l.reset()
	}
	return more
}

func (l *backLoop) connect(ctx context.Context) error {
	if l.copy == nil {
		l.copy = newCopyBack(l.s, l.state, Options{Paced: true})
		l.copy.source.stepped, l.copy.local.stepped = l.work.Progress, l.work.Progress
		l.copy.source.Throttle = cluster.NewThrottle(l.s.Link.Throttle)
	}
	if l.refreshed {
		return nil
	}
	return l.copy.refresh(ctx)
}

// refreshAhead reads the metadata for the next step, which repeats that if it fails.
func (l *backLoop) refreshAhead(ctx context.Context, backlog bool) {
	var source, local cluster.Side
	var err error
	l.copyDuring(ctx, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, cluster.RequestTimeout)
		defer cancel()
		source, local, err = session.BothSides(ctx, l.s)
	}, backlog)
	if l.refreshed = err == nil; l.refreshed {
		l.copy.use(source, local)
	}
}

func (l *backLoop) copyTopics(ctx context.Context, mirrors []mirror.Topic) (report backReport, more bool) {
	last := l.state.Report()
	report.synced = last.synced
	copying := slices.ContainsFunc(mirrors, l.copies)
	if copying { // else the source may be gone for good
		l.work.Begin()
	}
	if err := l.connect(ctx); err != nil {
		if l.failures++; copying {
			report.Fail("", fmt.Errorf("nothing is copied back: %w", err))
			report.partitions = l.withLocalEnds(ctx, last.partitions)
		}
		return report, false
	}
	l.failures = 0
	mirrors = slices.DeleteFunc(mirrors, func(m mirror.Topic) bool { return l.s.Export.Mirrors[m.Topic].State == linkapi.Mirroring }) // it follows this cluster
	l.assign(&report.Findings, mirrors)
	began := time.Now()
	more = l.copy.copyFor(ctx, session.SyncEvery)
	report.partitions = map[partition.ID]Progress{}
	for _, m := range mirrors {
		l.copy.addFailures(&report.Findings, m, func(err error) bool { return l.copies(m) || isDiverged(err) })
		noteDifferences(&report.Findings, l.copy.s.Node, m, l.copy.Progress)
		for _, id := range mirror.PartitionsOf(m) {
			if m.CopiesBack() {
				report.partitions[id] = l.copy.Progress(id)
			}
		}
	}
	mirrors = slices.DeleteFunc(mirrors, func(m mirror.Topic) bool { return !l.copies(m) })
	l.copyGroups(ctx, &report, mirrors, more)
	l.trim(ctx, mirrors)
	report.AddNotes(l.trims)
	l.lags = report.checkLags(l.lags, mirror.PartitionsOf(mirrors...), began)
	return report, more
}

func (l *backLoop) assign(found *finding.Findings, mirrors []mirror.Topic) {
	var all []Partition
	for _, m := range mirrors {
		list, err := l.copy.partitions(m)
		if err != nil && l.copies(m) {
			found.Fail(m.Topic, fmt.Errorf("cannot copy it back: %w; if you need no way back, promote it again with --copy-back=false", err))
		}
		for _, p := range list {
			p.WatchOnly = !l.copies(m)
			all = append(all, p)
		}
	}
	l.copy.Assign(all)
}

// withLocalEnds lets the lag grow while the source is down.
func (l *backLoop) withLocalEnds(ctx context.Context, last map[partition.ID]Progress) map[partition.ID]Progress {
	reports, _ := l.s.AskLeaders(ctx, session.PeerRequest{Link: l.s.Link.Name})
	now := maps.Clone(last)
	for id, p := range now {
		if p.Known {
			p.End = max(p.End, reports[id].Stable)
			now[id] = p
		}
	}
	return now
}

// copyGroups is paced like a sync pass.
func (l *backLoop) copyGroups(ctx context.Context, report *backReport, mirrors []mirror.Topic, backlog bool) {
	if began := time.Now(); !began.Before(l.nextGroups) {
		l.groups = l.copy.translateGroups(ctx, mirrors, nil)
		l.copyDuring(ctx, l.groups.commit, backlog)
		l.nextGroups = time.Now().Add(min(max(4*time.Since(began), session.SyncEvery), session.SyncEveryMax))
		if len(l.groups.failed) == 0 && len(report.Problems) == 0 && len(mirrors) > 0 {
			report.synced = began.UTC()
		}
	}
	report.AddNotes(l.groups.Findings)
	for topic, err := range l.groups.failed {
		report.Fail(topic, err)
	}
}

// copyDuring goes on copying records while work waits for the source, where any broker may hang.
func (l *backLoop) copyDuring(ctx context.Context, work func(context.Context), backlog bool) {
	working, done := context.WithCancel(ctx)
	var worker task.Group
	defer worker.Wait()
	worker.Start(func() {
		defer done()
		work(ctx)
	})
	for {
		if !backlog {
			backoff.Sleep(working, backPause.Min)
		}
		if working.Err() != nil {
			return
		}
		backlog = l.copy.copyFor(ctx, 0)
	}
}

// trim deletes at the source what Kafka Streams has deleted here, once every group there has read it.
// Those topics have no retention, and would fill the source's disks.
func (l *backLoop) trim(ctx context.Context, mirrors []mirror.Topic) {
	mirrors = slices.DeleteFunc(slices.Clone(mirrors), func(m mirror.Topic) bool {
		return !trimsItself(m.Topic) || l.s.SourceConfig(m, "retention.ms") != "-1"
	})
	if len(mirrors) == 0 || time.Now().Before(l.nextTrim) {
		return
	}
	l.nextTrim, l.trims = time.Now().Add(backTrimEvery), finding.Findings{}
	ctx, cancel := context.WithTimeout(ctx, cluster.StepTimeout)
	defer cancel()
	starts, _ := l.s.Local.List(ctx, cluster.LogStart, mirror.PartitionsOf(mirrors...)) // the others wait for the next time
	read, err := lowestCommits(ctx, l.s.Source)
	if err != nil {
		l.trims.Note("repartition topics keep growing at the source: %s", finding.AtSource("read the group offsets", err))
		return
	}
	var before kadm.Offsets
	for id, start := range starts {
		if offset := min(read[id], l.copy.Floor(At{ID: id, Offset: start})); offset > 0 && l.copy.Progress(id).Late.Count == 0 {
			before.AddOffset(id.Topic, id.Index, offset, -1)
		}
	}
	deleted, _ := l.s.Source.Admin.DeleteRecords(ctx, before) // the copy tells of a broker that is down
	deleted.Each(func(r kadm.DeleteRecordsResponse) {
		if r.Err != nil {
			l.trims.Note("%s keeps growing at the source: %s", r.Topic, finding.AtSource("delete records", r.Err))
		}
	})
}

// lowestCommits also counts the groups that the link does not copy.
func lowestCommits(ctx context.Context, c *cluster.Cluster) (cluster.Offsets, error) {
	groups, err := coordinated.Groups(ctx, c.Client)
	lowest := cluster.Offsets{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			id := partition.ID{Topic: o.Topic, Index: o.Partition}
			if known, ok := lowest[id]; !ok || o.Offset < known {
				lowest[id] = o.Offset
			}
		}
	}
	return lowest, err
}

// checkLags adds a problem for each topic that is too far behind without another one.
func (r *backReport) checkLags(known map[partition.ID]session.Lag, ids []partition.ID, now time.Time) map[partition.ID]session.Lag {
	told := map[string]bool{}
	for _, p := range r.Problems {
		told[p.Topic] = true
	}
	next := map[partition.ID]session.Lag{}
	for _, id := range ids {
		l, ok := known[id]
		if !ok {
			l.CaughtUp = now
		}
		l.Observe(session.Progress{SourceEnd: r.partitions[id].End, Seen: now}, r.partitions[id].Local)
		next[id] = l
		if behind := now.Sub(l.CaughtUp); behind > backLagMax && !told[id.Topic] {
			told[id.Topic] = true
			r.Fail(id.Topic, fmt.Errorf("the copy back is %v behind; check the source, the network and the link's throttle", behind.Round(time.Second)))
		}
	}
	return next
}
