package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	// greenFor is how long health may be green while a service does no work.
	greenFor = 30 * time.Second
	// failoverMax is how soon clients go on while a majority is connected.
	failoverMax = 15 * time.Second
	// probePause lets the probes' partitions become quiescent. A fault or a step ends it early.
	probePause = 12 * time.Second
	pollPause  = 1500 * time.Millisecond
)

// probe tries one service.
type probe struct {
	name string
	// try succeeds only if work was done after it was called. Calls do not overlap.
	try func(context.Context) error
	// direct: it sends requests, so failoverMax holds. Others watch an application make progress.
	direct bool
	// alsoNeeds is a second cluster whose health covers the service.
	alsoNeeds *cluster

	wake chan struct{}
	// The fields below are guarded by services.mu.
	began   time.Time // of the last try that succeeded
	waiting time.Time // when the first try after that began; zero during a pause
	err     error     // of the last try
}

// passAll repeats each probe until it has passed. They have greenFor.
func passAll(ctx context.Context, probes []*probe) error {
	ctx, cancel := context.WithTimeout(ctx, greenFor)
	defer cancel()
	failures := make([]error, len(probes))
	var tries sync.WaitGroup
	for i, p := range probes {
		tries.Go(func() {
			if err := eventually(ctx, p.try); err != nil {
				failures[i] = fmt.Errorf("no %s: %w", p.name, err)
			}
		})
	}
	tries.Wait()
	return errors.Join(failures...)
}

// streak is for how long a node has called its cluster healthy without a break.
type streak struct{ since, last time.Time }

// pollGapMax is the longest pause between two green answers of one streak.
const pollGapMax = 5 * time.Second

func (s *streak) observe(now time.Time, green bool) {
	switch {
	case !green:
		*s = streak{}
	case now.Sub(s.last) > pollGapMax:
		*s = streak{now, now}
	default:
		s.last = now
	}
}

// greenWithout reports whether health has been green for greenFor since a probe began to wait.
func (s streak) greenWithout(waitingSince time.Time) bool {
	return s.last.Sub(s.since) >= greenFor && s.last.Sub(waitingSince) >= greenFor
}

// services runs the probes, and holds health against them.
type services struct {
	*loops
	site   *site
	probes []*probe

	mu      sync.Mutex
	streaks map[*node]streak
}

func watchServices(s *site, workloads []workload) *services {
	v := &services{loops: newLoops(s.ctx), site: s, streaks: map[*node]streak{}}
	for _, w := range workloads {
		v.probes = append(v.probes, w.probes...)
	}
	for _, p := range v.probes {
		p.wake = make(chan struct{}, 1)
		v.every(200*time.Millisecond, func(int) { v.try(p) })
		if p.alsoNeeds != nil {
			v.every(pollPause, func(int) { v.poll(p.alsoNeeds) })
		}
	}
	v.every(pollPause, func(int) {
		v.poll(s.cluster)
		s.check("health is true", v.check())
	})
	return v
}

func (v *services) try(p *probe) {
	ctx, cancel := context.WithTimeout(v.ctx, failoverMax)
	defer cancel()
	began := time.Now()
	v.mu.Lock()
	p.waiting = cmp.Or(p.waiting, began)
	v.mu.Unlock()
	err := p.try(ctx)
	v.mu.Lock()
	p.err = err
	if err == nil {
		p.began, p.waiting = began, time.Time{}
	}
	v.mu.Unlock()
	if err == nil {
		select {
		case <-p.wake:
		case <-time.After(probePause):
		case <-v.ctx.Done():
		}
	}
}

func (v *services) poll(c *cluster) {
	for _, n := range c.all() {
		process := n.Is()
		if process != nil && hasExited(process) && n.Is() == process {
			v.site.check(n.Name()+" has ended by itself", errors.New(process.Messages()))
		}
		green := n.serving.Load()
		if green {
			err := n.healthy(v.ctx)
			if green = err == nil; errors.Is(err, errNeedsRestart) {
				v.site.check("no passing fault fails a liveness probe", err)
			}
		}
		v.mu.Lock()
		s := v.streaks[n]
		s.observe(time.Now(), green)
		v.streaks[n] = s
		v.mu.Unlock()
	}
}

func hasExited(process *harness.Node) bool {
	select {
	case <-process.Exited:
		return true
	default:
		return false
	}
}

// check fails if any node has been green throughout greenFor in which a probe did not succeed.
func (v *services) check() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, p := range v.probes {
		if p.waiting.IsZero() || p.alsoNeeds != nil && !v.streaks[p.alsoNeeds.anyNode()].greenWithout(p.waiting) {
			continue
		}
		for _, n := range v.site.cluster.all() {
			if v.streaks[n].greenWithout(p.waiting) {
				return fmt.Errorf("%s has been green for %v without %s: %v", n.Name(), greenFor, p.name, p.err)
			}
		}
	}
	return nil
}

// await waits until each probe, or each direct one, has passed from now on.
func (v *services) await(limit time.Duration, onlyDirect bool) error {
	since := time.Now()
	probes := slices.DeleteFunc(slices.Clone(v.probes), func(p *probe) bool { return onlyDirect && !p.direct })
	for _, p := range probes {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
	for {
		backoff.Sleep(v.ctx, 100*time.Millisecond)
		var missing error
		v.mu.Lock()
		for _, p := range probes {
			if p.began.Before(since) {
				missing = errors.Join(missing, fmt.Errorf("no %s within %v; last error: %v", p.name, limit, p.err))
			}
		}
		v.mu.Unlock()
		if missing == nil || time.Since(since) > limit || v.ctx.Err() != nil {
			return missing
		}
	}
}

// expectSteady waits until every node has been green for greenFor. Then every service must work.
func (v *services) expectSteady() {
	var lastProblem error
	v.site.must("a sound cluster stays green", eventually(v.ctx, func(ctx context.Context) error {
		v.mu.Lock()
		defer v.mu.Unlock()
		for _, n := range v.site.cluster.all() {
			s := v.streaks[n]
			if s.since.IsZero() {
				lastProblem = errors.Join(lastProblem, n.healthy(ctx))
			}
			if s.last.Sub(s.since) < greenFor {
				return fmt.Errorf("%s has not been green for %v: %v", n.Name(), greenFor, lastProblem)
			}
		}
		return nil
	}))
	v.site.must("health is true", v.await(failoverMax, false))
}

var errNeedsRestart = errors.New("needs a restart")

// healthy is what sluice cluster health says at this node.
func (n *node) healthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	status, err := n.api.Cluster(ctx)
	if err != nil {
		return err
	}
	self, _ := status.Named(n.Name())
	for _, p := range self.Problems {
		if p.NeedsRestart {
			return fmt.Errorf("%s %w: %s", n.Name(), errNeedsRestart, p.Reason)
		}
	}
	if problems := status.Problems(); len(problems) > 0 {
		return fmt.Errorf("%s says: %s", n.Name(), strings.Join(problems, "; "))
	}
	return nil
}

// awaitHealthy waits until every node is green.
func awaitHealthy(c *cluster) {
	c.journal.must("a sound cluster turns green by itself", eventually(c.journal.ctx, func(ctx context.Context) error {
		for _, n := range c.all() {
			if err := n.healthy(ctx); err != nil {
				return err
			}
		}
		return nil
	}))
}
