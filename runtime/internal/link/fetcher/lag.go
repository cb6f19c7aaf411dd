package fetcher

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// lagMax is how far a mirror partition may be behind its source, and lagEvery how often that is checked.
const lagMax, lagEvery = 10 * time.Second, time.Second

// followerState is one follower at one moment.
type followerState struct {
	id  partition.ID
	end int64
	session.Progress
}

// lags has an entry for each partition of the last step.
type lags map[partition.ID]session.Lag

// step returns the first partition that fails or lags.
func (known *lags) step(now time.Time, followers []followerState) error {
	var found finding.Findings
	next := lags{}
	for _, f := range followers {
		l, ok := (*known)[f.id]
		if !ok {
			l.CaughtUp = now
		}
		l.Observe(f.Progress, f.end)
		next[f.id] = l
		switch behind := now.Sub(l.CaughtUp); {
		case f.Problem != "":
			found.Problems = append(found.Problems, finding.Problem{Topic: f.id.String(), Text: f.Problem})
		case behind > lagMax:
			found.Fail(f.id.String(), fmt.Errorf("it is %v behind the source; check the source, the network and the link's throttle", behind.Round(time.Second)))
		}
	}
	*known = next
	return found.Err()
}

// watch reports the partitions that fail or lag as stalled work, until ctx ends.
func (f *Fetcher) watch(ctx context.Context) {
	copying := session.NewWork(f.run, "copying the records", f.link.Name)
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
