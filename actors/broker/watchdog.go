package broker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/period"
)

const (
	watchdogPath = "watchdog"
	checkEvery   = time.Second
	// reportedLatency is the disk latency below which a healthy node reports nothing.
	reportedLatency = slowLatency / slowRatio
	// unfitMax bounds the replicas in a report. With more the whole node counts as unfit.
	unfitMax = 1000
)

// Watchdog takes leadership away from what is sick on this node, and knows what is on the others.
// It uses no disk and no actor of this node, and so runs beside the broker in the tree.
// mu guards reports, which has the latest report of each node.
type Watchdog struct {
	env       *nodeEnv
	catalog   *Catalog
	leaders   *Leaders
	disks     *DiskMonitor
	isolation *isolation
	groups    *Coordination
	offsets   *offsetRecorder

	// These belong to run.
	disk          slowDisk
	diskProbation probation
	probations    map[partition.ID]*probation // of replicas that were unfit lately

	mu      sync.RWMutex
	reports map[int32]heardHealth // also this node's own
}

type heardHealth struct {
	HealthReport
	at time.Time
}

func (w *Watchdog) run(r *supervise.Run) {
	checking := r.Work("checking the node")
	for r.Proceed() {
		checking.Begin()
		w.check()
		checking.Done()
		backoff.Sleep(r.Ctx, checkEvery) // a ticker would make up for a late check with an early one
	}
}

// check is one round.
func (w *Watchdog) check() {
	peers := w.leaders.peers()
	report := HealthReport{Node: w.env.Node(), DiskLatency: w.env.Store.SampleLatency(len(peers) > 0)}
	transfer := w.checkDisk(&report, peers)
	w.checkDataDisks(&report)
	report.Warnings = append(report.Warnings, w.catalog.losses.warnings(time.Now())...)
	report.Warnings = append(report.Warnings, w.offsets.warnings()...)
	found := w.env.Tree.Check()
	w.checkReplicas(&report, found, transfer)
	w.checkLinks(&report)
	report.GroupWarnings = groupWarnings(w.groups.UnreadyGroups())
	report.Problems = append(report.Problems, ActorProblems(found)...)
	w.publishHealth(report)
}

// ReportActors tells the other nodes what is wrong with the actors, in place of a watchdog that does not run.
func (w *Watchdog) ReportActors(found []health.Problem) {
	w.publishHealth(HealthReport{Node: w.env.Node(), Problems: ActorProblems(found)})
}

func (w *Watchdog) publishHealth(report HealthReport) {
	before := w.report(report.Node)
	w.keep(report)
	if report.notable() || before.notable() {
		for _, node := range w.leaders.peers() {
			w.env.tellPeer(node, report)
		}
	}
	for _, p := range report.Problems {
		if !slices.ContainsFunc(before.Problems, func(was health.Problem) bool { return was.Cause == p.Cause && was.Kind == p.Kind }) {
			w.log(slog.LevelWarn, "node unhealthy", "cause", p.Cause, "problem", p.Reason)
		}
	}
	if len(report.Problems) == 0 && len(before.Problems) > 0 {
		w.log(slog.LevelInfo, "node healthy again")
	}
}

// log does not wait: the log may be on the stalled disk.
func (w *Watchdog) log(level slog.Level, text string, args ...any) {
	w.env.goFor(watchdogPath, func() { w.env.Log.Log(context.Background(), level, text, args...) })
}

func (w *Watchdog) checkDisk(report *HealthReport, peers []int32) (transfer bool) {
	var others []time.Duration
	for _, node := range peers {
		// A node without a recent report is presumed to beat a stall.
		if r := w.report(node); r.Node == node || report.DiskLatency >= stalledLatency {
			others = append(others, r.DiskLatency)
		}
	}
	transfer, problem := w.disk.sample(report.DiskLatency, others)
	if problem != "" {
		report.add(health.Problem{Cause: health.SlowDisk, Reason: problem, Blocks: true})
	}
	for _, p := range StoreProblems(w.env.Store) {
		report.add(p)
	}
	report.Unfit, report.Probation = w.disk.slow, w.diskProbation.update(w.disk.slow)
	return transfer
}

func (w *Watchdog) checkLinks(report *HealthReport) {
	w.isolation.check()
	if w.env.BrokenLinks != nil {
		for _, problem := range w.env.BrokenLinks() {
			report.add(health.Problem{Cause: health.BrokenLink, Reason: problem})
		}
	}
	if w.env.ForeignPeers != nil {
		for _, problem := range w.env.ForeignPeers() {
			report.add(health.Problem{Cause: health.OtherCluster, Reason: problem})
		}
	}
}

// checkReplicas has each replica transfer leadership whose disk, actor, coordinator or log is sick.
func (w *Watchdog) checkReplicas(report *HealthReport, found []health.Problem, slow bool) {
	sick := map[string]health.Problem{}
	for _, p := range found {
		if costsLeadership(p) {
			sick[p.Actor] = p
		}
	}
	_, all := sick["broker"]
	fit, works := w.fit, w.works
	if latency := report.DiskLatency; slow {
		fit = func(id partition.ID, node uint64) bool {
			return w.fit(id, node) && slowRatio*w.report(int32(node)).DiskLatency <= latency
		}
	}
	w.catalog.replicas(func(r partition.Ref) {
		own, unfit := sick[r.PID().Id]
		if len(sick) > 0 {
			unfit = unfit || slices.ContainsFunc(actorsOn(r.ID()), func(path string) bool { return sick[path].Actor != "" })
		}
		if unfit {
			report.UnfitFor = append(report.UnfitFor, r.ID())
		}
		unfit = unfit || report.Slow.has(r.ID())
		stalled := r.Stalled()
		if stalled {
			report.add(health.Problem{Cause: health.BrokenLink, Reason: fmt.Sprintf("the records of %s did not reach its followers, so it has transferred leadership; check the network", r.ID())})
		}
		if stalled || unfit {
			if w.probations[r.ID()] == nil {
				w.probations[r.ID()] = &probation{}
			}
			w.probations[r.ID()].update(true)
		}
		if damage := r.Check(partition.Checkup{Down: own.Cause == health.ActorDown, Unfit: unfit || all || slow, Fit: fit, Works: works}); damage != "" {
			report.Damaged = append(report.Damaged, r.ID())
			report.add(health.Problem{Cause: health.DamagedReplica, Reason: fmt.Sprintf("the replica of %s is damaged: %s", r.ID(), damage)})
		}
	})
	if all || len(report.UnfitFor)+len(report.Damaged) > unfitMax {
		report.Unfit, report.UnfitFor, report.Damaged = true, nil, nil
	}
	for id, p := range w.probations {
		if p.update(report.Unfit || report.Slow.has(id) || slices.Contains(report.UnfitFor, id)) && len(report.ProbationFor) < unfitMax {
			report.ProbationFor = append(report.ProbationFor, id)
		}
	}
	maps.DeleteFunc(w.probations, func(_ partition.ID, p *probation) bool { return p.forgiven() })
}

// actorsOn are the actors, besides its own, that work for the leader of a partition.
func actorsOn(id partition.ID) []string {
	switch id.Topic {
	case metadataID.Topic:
		return []string{"broker/controller"}
	case groupTopic:
		return []string{fmt.Sprint("broker/group/", id.Index), "broker/share/groups"}
	case txn.Topic:
		return []string{fmt.Sprint("broker/txn/", id.Index)}
	}
	return nil
}

// hear takes another node's report. A healthy node answers one of a slow disk with its own
// latency, which it does not tell otherwise.
func (w *Watchdog) hear(m HealthReport) {
	w.keep(m)
	if len(m.Offline) > 0 {
		w.leaders.news.Wake() // nobody need wait for their leaders
	}
	if own := w.report(w.env.Node()); m.DiskLatency >= reportedLatency && own.Node != 0 && !own.notable() {
		w.env.tellPeer(m.Node, own)
	}
}

func (w *Watchdog) keep(m HealthReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reports[m.Node] = heardHealth{m, time.Now()}
}

// report is the latest that a node has said. Another node's expires, in case the all-clear was lost.
func (w *Watchdog) report(node int32) HealthReport {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if r, ok := w.reports[node]; ok && (node == w.env.Node() || time.Since(r.at) < diskReportTTL) {
		return r.HealthReport
	}
	return HealthReport{}
}

// works says that node's replica of a partition stores what it is sent.
func (w *Watchdog) works(id partition.ID, node uint64) bool {
	r := w.report(int32(node))
	return !r.Unfit && !slices.Contains(r.UnfitFor, id) && !r.Offline.has(id) && !r.Slow.has(id) && !w.disks.isFull(int32(node))
}

// fit says that nothing keeps node from taking over a partition from a sick leader.
func (w *Watchdog) fit(id partition.ID, node uint64) bool {
	return w.works(id, node) && !slices.Contains(w.report(int32(node)).Damaged, id)
}

// avoids says that node should not get a partition's leadership from a leader that works.
func (w *Watchdog) avoids(id partition.ID, node int32) bool {
	r := w.report(node)
	return !w.fit(id, uint64(node)) || r.Probation || slices.Contains(r.ProbationFor, id)
}

// Problems are what a node of the cluster, which may be this one, reports as wrong with itself.
func (w *Watchdog) Problems(node int32) []health.Problem {
	reported := w.report(node).Problems
	if node != w.env.Node() {
		return reported
	}
	// The tree is more recent than the last report.
	others := slices.DeleteFunc(slices.Clone(reported), func(p health.Problem) bool { return p.Actor != "" })
	return append(others, ActorProblems(w.env.Tree.Problems())...)
}

func (r *HealthReport) notable() bool {
	return r.DiskLatency >= reportedLatency || r.Probation || r.Unfit || len(r.Problems)+len(r.Warnings)+len(r.GroupWarnings)+len(r.ProbationFor) > 0
}

// Warnings name the full data disks, the recent losses and the unrecorded offsets of a node of the cluster, which may be this one.
func (w *Watchdog) Warnings(node int32) []string { return w.report(node).Warnings }

// WhileConnected returns a context that ends once this node is isolated from its cluster.
func (w *Watchdog) WhileConnected() context.Context { return w.isolation.whileConnected() }

// Isolated reports whether this node has been without the controller and most other nodes for a second or two.
func (w *Watchdog) Isolated() bool { return w.WhileConnected().Err() != nil }

var probationBackoff = backoff.Policy{Min: 10 * time.Second, Max: period.Probation.Duration()}

// probation keeps leadership from returning to a disk or replica that has recovered: longer after
// each relapse, so that a fault which comes and goes does not move leaders to and fro.
type probation struct {
	relapses int
	sick     bool
	lastSick time.Time
}

// update takes the result of one check, and reports whether the probation lasts.
func (p *probation) update(sick bool) bool {
	if sick && !p.sick {
		if p.relapses++; p.forgiven() {
			p.relapses = 0
		}
	}
	if p.sick = sick; sick {
		p.lastSick = time.Now()
	}
	lasts := time.Since(p.lastSick) < probationBackoff.Delay(p.relapses)
	period.Probation.FiredOnceIf(!lasts && !p.forgiven(), p.lastSick)
	return lasts
}

func (p *probation) forgiven() bool {
	return p.lastSick.IsZero() || period.ProbationReset.FiredOnceIf(time.Since(p.lastSick) > period.ProbationReset.Duration(), p.lastSick)
}

const (
	// A disk is slow when its latency is at least slowLatency, and slowRatio times that of the
	// other nodes' median. It is stalled from stalledLatency on, whatever the others do.
	slowLatency    = 400 * time.Millisecond
	slowRatio      = 4
	stalledLatency = 4 * time.Second
	// slowChecks in a row change the verdict, in either direction.
	slowChecks = 4
)

// slowDisk decides whether this node's disk is slow, from one latency sample a second.
type slowDisk struct {
	slow    bool
	against int // samples in a row that contradict slow
	// latency and usual are those of the last sample that was slow.
	latency, usual time.Duration
}

// sample takes this disk's latency and those of the other nodes. It returns whether the node
// should give up leadership now, and what is wrong with the disk; "" if nothing is.
func (d *slowDisk) sample(latency time.Duration, others []time.Duration) (transfer bool, problem string) {
	slices.Sort(others)
	slow := len(others) > 0 && latency >= max(slowLatency, slowRatio*others[(len(others)-1)/2])
	if slow {
		d.latency, d.usual = latency, others[(len(others)-1)/2]
	}
	if d.against++; slow == d.slow {
		d.against = 0
	} else if d.against == slowChecks {
		d.slow, d.against = slow, 0
	}
	switch {
	case latency >= stalledLatency:
		problem = fmt.Sprintf("the disk is stalled: a write takes %s or more", latency.Round(time.Second))
	case d.slow:
		problem = fmt.Sprintf("the disk is slow: a write takes %s, and under %s on other nodes",
			d.latency.Round(10*time.Millisecond), max(d.usual, reportedLatency).Round(10*time.Millisecond))
	}
	return d.slow && slow, problem
}
