package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

const (
	// sampleMax is the most time between two looks at the groups' offsets and the log ends.
	sampleMax = time.Minute
	// coordinatorsTimeout bounds reading all groups and transactional ids.
	coordinatorsTimeout = time.Minute
)

// points makes the restore points of a publisher.
type points struct {
	publisher *publisher
	outages   *outages
	since     time.Time
	triedAt   time.Time // belongs to pass

	// storing orders the rounds, so that one which began earlier never replaces a later one.
	storing sync.Mutex
	newest  time.Time

	mu       sync.Mutex
	at       time.Time // of the point in the store
	waitsFor string
}

// set notes that the store has a point.
func (p *points) set(point catalog.Point, at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at.After(p.at) || point.At.IsZero() || p.at.After(time.Now()) {
		p.at = at
		p.publisher.Guard.Point.Store(max(at.UnixMilli(), 0))
	}
}

func (p *points) state() (at time.Time, waitsFor string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at, p.waitsFor
}

func (p *points) wait(what string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waitsFor = what
}

// effort is what a round does to get complete.
type effort int

const (
	noRound effort = iota
	// passive asks for no upload, so it completes only if the store has everything.
	passive
	regular
	// final is for a node that stops.
	final
)

// effortDue decides on the next round from the times of the last point and the last attempt.
func effortDue(point, tried, now time.Time, interval time.Duration) effort {
	overdue := now.Sub(point).Abs() >= interval
	switch idle := now.Sub(tried); {
	case overdue && idle >= min(interval, retry.PollMax):
		return regular
	case idle >= min(interval, sampleMax):
		return passive
	}
	return noRound
}

func (p *points) pass(ctx context.Context) {
	at, _ := p.state()
	switch v := p.publisher.Cluster.View(); {
	case at.Before(v.Lineage.Current().Began): // it is a predecessor's
		at = time.Time{}
	case !v.BackedUp(): // a new tier has its first interval to fill objects
		at = cmp.Or(at, p.since)
	}
	how := effortDue(at, p.triedAt, time.Now(), p.publisher.Interval)
	if how == noRound {
		return
	}
	p.triedAt = time.Now()
	if err := p.make(ctx, how); err != nil {
		p.wait(err.Error())
	}
}

// make runs a round, and publishes what it finds.
func (p *points) make(ctx context.Context, how effort) error {
	e, began := p.publisher.Env, time.Now()
	point := catalog.Point{At: began.UTC()}
	found := sample{backup: e.Cluster.View().BackedUp()}
	point.Offline = p.offlineCoordinators(coordinated.OffsetsTopic)
	if found.backup {
		point.Offline = append(point.Offline, p.offlineCoordinators(coordinated.TransactionsTopic)...)
	}
	// Without the groups there is no point, but the records are still worth uploading.
	noGroups := e.readCoordinators(ctx, how, &found, &point)
	if noGroups == nil && len(e.repairedOffsets(e.Cluster.View())) > 0 {
		noGroups = errGroupsRepaired
	}
	var before outcomes
	r := newRound(how == final, p.outages)
	r.uncoordinated = point.Lacks(coordinated.TransactionsTopic)
	if how == final && len(point.TransactionalIDs) > 0 && !r.uncoordinated {
		before = readOutcomes(ctx, e)
	}
	var v verdict
	for sampledAt, movedAt := began, time.Now(); ; {
		now := e.Cluster.View()
		if p.publisher.retired.Load() || now.BackedUp() != found.backup {
			return controller.ErrNotController
		}
		topics := settledTopics(now)
		nodes, _ := e.Peers.AskAll(ctx, peer.ReportTimeout, peer.Request{Report: true, Final: r.final, Demands: v.demands})
		reports := peer.LeaderReports(nodes)
		v = r.step(topics, found.backup, reports, e.silentLeader(nodes), time.Now())
		found.highWatermarks = highWatermarks(topics, reports)
		p.wait(v.waitsFor)
		if !v.stuck {
			movedAt = time.Now()
		}
		switch {
		case v.done && noGroups == nil:
			point.Topics, point.Offline = r.ranges(topics), append(r.offline(topics), point.Offline...)
			if len(before) > 0 {
				point.Outcomes = encodeOutcomes(point.TransactionalIDs, before, readOutcomes(ctx, e))
			}
			found.point = &point
			return p.store(ctx, began, found, reports)
		case v.done, how == passive && v.waitsFor != "":
			return errors.Join(noGroups, p.publisher.publish(ctx, &found))
		case r.final && time.Since(movedAt) >= retry.StuckMax:
			return errors.New(v.waitsFor)
		case time.Since(sampledAt) >= min(e.Interval, sampleMax):
			sampledAt = time.Now()
			_ = p.publisher.publish(ctx, &found) // the keeper reports a store that fails
		}
		if !backoff.Sleep(ctx, min(max(time.Since(began)/8, retry.PollMin), retry.PollMax)) {
			return fmt.Errorf("%s: %w", v.waitsFor, ctx.Err())
		}
	}
}

func (p *points) store(ctx context.Context, began time.Time, found sample, reports map[peer.Place]peer.LeaderReport) error {
	p.storing.Lock()
	defer p.storing.Unlock()
	if began.Before(p.newest) {
		return nil
	}
	if len(found.point.Offline) > 0 { // first, so that no node takes the point for a whole one
		if err := p.publisher.noteLacks(ctx, *found.point); err != nil {
			return err
		}
	}
	if err := p.publisher.publish(ctx, &found); err != nil {
		return err
	}
	p.newest = began
	p.publisher.Peers.AskLeaders(ctx, peer.Request{Demands: trims(*found.point, reports), Made: found.point.At})
	return p.publisher.noteLacks(ctx, *found.point)
}

// settledTopics are those that a point describes.
func settledTopics(v *metadata.View) (topics []controller.TopicSpec) {
	for _, t := range v.Topics() {
		if !t.Internal && !v.Restoring(t.ID) {
			topics = append(topics, t.Spec())
		}
	}
	return topics
}

// highWatermarks has -1 for a partition without a report.
func highWatermarks(topics []controller.TopicSpec, reports map[peer.Place]peer.LeaderReport) map[controller.TopicID][]record.Offset {
	all := map[controller.TopicID][]record.Offset{}
	for _, t := range topics {
		for index := range t.Partitions {
			report, led := reports[peer.Place{Topic: t.ID, Index: index}]
			if !led {
				report.End = -1
			}
			all[t.ID] = append(all[t.ID], report.End-report.Gap)
		}
	}
	return all
}

// overdue says why a backup's last point is too old, or is nil.
func (p *points) overdue(interval time.Duration, now time.Time) error {
	at, waitsFor := p.state()
	age := now.Sub(cmp.Or(at, p.since))
	if age <= 3*interval+time.Minute || now.Sub(p.since) <= time.Minute { // a new controller's cluster may have been down
		return nil
	}
	return fmt.Errorf("there has been none for %s: %s", age.Round(time.Second), cmp.Or(waitsFor, "one is being made"))
}
