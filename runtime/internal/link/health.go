package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/brokerid"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

const (
	fetcherActor, syncActor = "link-fetcher", "link-sync"
	// lagMax is how far a mirror partition may be behind its source, and lagEvery how often that is checked.
	lagMax, lagEvery = 10 * time.Second, time.Second
	// syncLimit is how long a sync pass may take before it counts as stalled.
	syncLimit = 20 * time.Second
)

var errPaused = errors.New("the link is paused; run sluice link resume")

func subjectOf(link string) string { return "link/" + link }

func newWork(run *service.Run, what, link string) *supervise.Work {
	w := run.Work(what + " of link " + link)
	w.Subject = subjectOf(link)
	return w
}

// err is the first problem, or nil.
func (f *findings) err() error {
	switch len(f.problems) {
	case 0:
		return nil
	case 1:
		return errors.New(f.problems[0].String())
	}
	// One of the whole link tends to explain the others.
	first := slices.MinFunc(f.problems, func(a, b problem) int { return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.text, b.text)) })
	return fmt.Errorf("%s (and %d more)", first, len(f.problems)-1)
}

// lag measures in time how far a copy is behind: under a steady load it is always some offsets behind.
type lag struct {
	caughtUp time.Time // the copy has all that the source had then
	target   progress  // the next observation of the source to catch up with
}

// observe takes the latest observation of the source, and the end offset of the copy.
func (l *lag) observe(source progress, end int64) {
	for _, seen := range []progress{l.target, source} {
		if end >= seen.SourceEnd && seen.Seen.After(l.caughtUp) {
			l.caughtUp = seen.Seen
		}
	}
	if end >= l.target.SourceEnd {
		l.target = source
	}
}

// followerState is one follower at one moment.
type followerState struct {
	id  partition.ID
	end int64
	progress
}

// lags has an entry for each partition of the last step.
type lags map[partition.ID]lag

// step returns the first partition that fails or lags.
func (known *lags) step(now time.Time, followers []followerState) error {
	var found findings
	next := lags{}
	for _, f := range followers {
		l, ok := (*known)[f.id]
		if !ok {
			l.caughtUp = now
		}
		l.observe(f.progress, f.end)
		next[f.id] = l
		switch behind := now.Sub(l.caughtUp); {
		case f.Problem != "":
			found.problems = append(found.problems, problem{f.id.String(), f.Problem})
		case behind > lagMax:
			found.fail(f.id.String(), fmt.Errorf("it is %v behind the source; check the source, the network and the link's throttle", behind.Round(time.Second)))
		}
	}
	*known = next
	return found.err()
}

// watch reports the partitions that fail or lag as stalled work, until ctx ends.
func (f *fetcher) watch(ctx context.Context) {
	copying := newWork(f.run, "copying the records", f.link.Name)
	defer copying.Done()
	var known lags
	for ; ctx.Err() == nil; backoff.Sleep(ctx, lagEvery) {
		var followers []followerState
		for _, p := range f.all() {
			state := followerState{p.ID(), int64(p.HighWatermark()), p.progress()}
			state.SourceEnd = min(state.SourceEnd, p.limit()) // link-sync tells of late checkpoints
			followers = append(followers, state)
		}
		copying.Attempted(known.step(time.Now(), followers))
	}
}

// problemsOn are those of a node's problems that concern a link.
func (s *Service) problemsOn(node int32, link string) (list []broker.Problem) {
	for _, p := range s.Broker().Problems(node) {
		if p.Subject == subjectOf(link) || p.Subject == "" && (p.Actor == fetcherActor || p.Actor == syncActor) {
			list = append(list, p)
		}
	}
	return list
}

// addHealth adds what the nodes' health says about a link, so that its status is never the greener of the two.
func (f *findings) addHealth(s *Service, link string) {
	explained := len(f.problems) > 0
	for _, node := range s.view().Brokers {
		for _, p := range s.problemsOn(node.Node, link) {
			// The link's state tells of a pause, and is more recent.
			if p.Subject != "" && (explained || strings.HasSuffix(p.Text, errPaused.Error())) {
				continue
			}
			f.problems = append(f.problems, problem{"", fmt.Sprintf("on node %d, %s", brokerid.Of(node.Node), p.Text)})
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
	if !s.running() || len(s.control().Image().Objects(linkmeta.LinkKind)) == 0 {
		return nil
	}
	for _, l := range s.view().links {
		var recorded findings
		if s.coordinates() {
			recorded.fail("", rehearsing(l))
			recorded.addRecorded(s.view(), l.Name, anyTopic)
		}
		f := s.fetcherOf(l.Name)
		h := Health{Link: l.Name, Bytes: f.copied.Load(), Warning: recorded.err()}
		h.CopyBackLag = s.syncOf(l.Name).back.report().lag()
		h.Problems = len(recorded.problems) + len(s.problemsOn(s.Broker().Node(), l.Name))
		for _, p := range f.all() {
			h.Lag += max(p.progress().SourceEnd-int64(p.HighWatermark()), 0)
		}
		all = append(all, h)
	}
	return all
}
