package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

const (
	// afterLeaveMax bounds the part of --drain that an ephemeral host reserves for the steps after delivery.
	afterLeaveMax = 3 * time.Second
	// The bounds of how long a host waits for the answer to its final report.
	finalReportMin, finalReportMax = 500 * time.Millisecond, 3 * time.Second
)

// departure is a clean stop of the host.
type departure struct {
	forGood bool
	// last is the host before its node stopped, with what its sources left unread.
	last fleet.Report
	// final is set once the node has stopped, and is every report from then on.
	final atomic.Pointer[fleet.Report]
}

// BeginStop announces a clean stop, and comes before the node's. An ephemeral host has no next start,
// so its agents deliver all that they have, within the deadline of ctx.
func (a *Agent) BeginStop(ctx context.Context) {
	if !a.started.Load() {
		return
	}
	d := &departure{forGood: a.ephemeral.Load()}
	a.departure.Store(d)
	a.Changed()
	if !d.forGood {
		d.last = a.describe()
		return
	}
	if end, bounded := ctx.Deadline(); bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-min(time.Until(end)/5, afterLeaveMax)))
		defer cancel()
	}
	a.log.Info("this host is ephemeral, so it delivers all its events before it stops")
	a.halt(ctx)
	agents := a.node.Agents()
	failures := make([]error, len(agents))
	var unread atomic.Int64
	task.Parallel(agents, func(i int, s agent.Status) {
		if running, ok := a.node.Agent(s.Name); ok {
			bytes, err := running.Leave(ctx)
			unread.Add(bytes)
			failures[i] = err
		}
	})
	d.last = a.describe()
	d.last.UnreadBytes = unread.Load() + d.last.AbandonedBytes
	for _, t := range d.last.Topologies {
		if t.Version == 0 && t.Error != "" {
			failures = append(failures, fmt.Errorf("topology %s does not run, so its input is unread: %s", t.Name, t.Error))
		}
	}
	if err := errors.Join(failures...); err != nil {
		d.last.ReadFailure = servertext.OneLine(strings.ReplaceAll(err.Error(), "\n", "; "))
	}
}

// EndStop comes after the node's stop, whose sinks drain through the link. It tells the cluster the final counts.
func (a *Agent) EndStop(ctx context.Context) {
	d := a.departure.Load()
	if d == nil {
		return
	}
	final := fleet.Report{HostSummary: d.last.HostSummary, LastGood: d.last.LastGood}
	final.Stopping, final.Problems, final.Ledger = true, nil, a.Ledger.sum()
	final.DeadLetters += final.Ledger.DeadLettered - d.last.Ledger.DeadLettered
	final.Topics = a.Ledger.topics.snapshot().byTopic()
	d.final.Store(&final)
	wait := finalReportMax
	if end, bounded := ctx.Deadline(); bounded {
		wait = min(time.Until(end), wait)
	}
	if ctx.Err() != nil {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(wait, finalReportMin))
	defer cancel()
	if err := a.sendFinalReport(ctx); err != nil {
		a.log.Warn("cannot send this host's final report", "err", err)
	}
}

// sendFinalReport returns once the cluster has stored it.
func (a *Agent) sendFinalReport(ctx context.Context) error {
	if err := a.flush(ctx); err != nil {
		return err
	}
	c, err := a.current(ctx)
	if err != nil {
		return err
	}
	return c.call(ctx, fleet.OpStop, nil, nil, new(struct{}))
}

// LeftBehind says what has stayed on an ephemeral host after EndStop.
func (a *Agent) LeftBehind() error {
	d := a.departure.Load()
	if d == nil || !d.forGood || d.final.Load() == nil {
		return nil
	}
	return leftBehind(d.final.Load().HostSummary)
}

func leftBehind(s admin.HostSummary) (err error) {
	if s.Ledger.Held > 0 {
		err = fmt.Errorf("%d events were not delivered, and stay on this ephemeral host; start it again to deliver them, and raise --drain if it needs more time", s.Ledger.Held)
	}
	if s.UnreadBytes > 0 {
		err = errors.Join(err, fmt.Errorf("%d bytes of its files were not read", s.UnreadBytes))
	}
	if s.ReadFailure != "" {
		err = errors.Join(err, errors.New(s.ReadFailure))
	}
	if s.DeadLetters > 0 {
		err = errors.Join(err, fmt.Errorf("%d dead letters stay on this ephemeral host; start it again, and see sluice dlq list", s.DeadLetters))
	}
	return err
}

const stoppedKey = "fleet-stopped"

// noteStopped stores which deployment takes a topology from the host, so that a cluster that
// loses the deployment does not start the topology again.
func (r *reconciler) noteStopped(name string, by fleet.Origin) error {
	next := map[string]fleet.Origin{}
	maps.Copy(next, r.stopped)
	next[name] = by
	if len(next) > fleet.MaxStopped {
		delete(next, slices.MinFunc(slices.Collect(maps.Keys(next)), func(a, b string) int { return cmp.Compare(next[a].AtMs, next[b].AtMs) }))
	}
	if err := save(r.link.store, stoppedKey, next); err != nil {
		return err
	}
	r.stopped = next
	return nil
}

// onDisk is for fleet.Report.LastGood.
func (r *reconciler) onDisk() map[string]fleet.LastGood {
	all := map[string]fleet.LastGood{}
	for name, by := range r.stopped {
		all[name] = fleet.LastGood{Origin: by, Stopped: true}
	}
	for name, saved := range r.saved {
		all[name] = fleet.LastGood{Origin: cmp.Or(saved.Origin, fleet.Origin{Version: saved.Version}), Trial: saved.Trial}
	}
	return all
}
