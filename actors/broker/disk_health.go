package broker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
)

// namedReplicas is how many replicas a problem names.
const namedReplicas = 5

// ReplicaSet has the indexes of some partitions by topic, ascending. It is compact enough to name
// all replicas of a node.
type ReplicaSet map[string][]int32

func (s *ReplicaSet) add(id partition.ID) {
	if *s == nil {
		*s = ReplicaSet{}
	}
	indexes := (*s)[id.Topic]
	at, _ := slices.BinarySearch(indexes, id.Index)
	(*s)[id.Topic] = slices.Insert(indexes, at, id.Index)
}

func (s ReplicaSet) has(id partition.ID) bool {
	_, found := slices.BinarySearch(s[id.Topic], id.Index)
	return found
}

// diskScan collects the replicas that are affected by this node's data disks, by name.
type diskScan struct {
	onDisk  map[string][]string // by directory; only for those that are full, slow or read-only
	offline map[string][]string // by the text of the error
	inState map[partition.DiskState][]string
}

// checkDataDisks adds the data disks that are not well to report, and their replicas. None of that
// makes the node unready or unfit: its other replicas work.
func (w *Watchdog) checkDataDisks(report *HealthReport) {
	disks := w.disks.dataDisks()
	locate := slices.ContainsFunc(disks, func(d persistence.DiskInfo) bool { return d.Full || d.Slow || d.ReadOnly })
	s := diskScan{map[string][]string{}, map[string][]string{}, map[partition.DiskState][]string{}}
	w.catalog.Partitions(func(r partition.Ref) {
		if state := r.DiskState(); state != partition.DiskWorks {
			s.inState[state] = append(s.inState[state], r.ID().String())
		}
		if err := r.Offline(); err != nil {
			report.Offline.add(r.ID())
			s.offline[err.Error()] = append(s.offline[err.Error()], r.ID().String())
		} else if locate {
			s.locate(w.env.Store, r)
			if r.OnSlowDisk() {
				report.Slow.add(r.ID())
			}
		}
	})
	s.describeDisks(report, disks)
	s.describeReplicas(report)
}

func (s diskScan) locate(store *persistence.Store, r partition.Ref) {
	if log := store.FindLog(partition.LogName(r.TopicID(), r.ID().Index)); log != nil {
		for _, dir := range log.DataDisks() {
			s.onDisk[dir] = append(s.onDisk[dir], r.ID().String())
		}
	}
}

// describeDisks names every disk, of which a node has at most 128.
func (s diskScan) describeDisks(report *HealthReport, disks []persistence.DiskInfo) {
	var problems []health.Problem
	for _, d := range disks {
		switch {
		case d.Offline != "":
			problems = append(problems, offlineProblem(offlineText(d, s.offline[d.Offline])))
			delete(s.offline, d.Offline)
		case d.ReadOnly:
			problems = append(problems, offlineProblem(fmt.Sprintf(
				"disk %s is read-only. It holds %s, and new records go to the other disks; make it writable and restart the node, or run on that node: sluice disk drain %[1]s",
				d.Dir, heldBy(d, s.onDisk[d.Dir]))))
		case d.Slow:
			problems = append(problems, health.Problem{Cause: health.SlowDataDisk, Reason: fmt.Sprintf(
				"disk %s is slow: a write takes %s. It holds %s, led by other nodes where possible; check or replace the disk",
				d.Dir, d.Latency.Round(10*time.Millisecond), someReplicas(s.onDisk[d.Dir]))})
		case d.Full:
			report.Warnings = append(report.Warnings, fmt.Sprintf(
				"disk %s is full. It holds %s, and new records go to the other disks; free space on it, lower retention or add a disk",
				d.Dir, someReplicas(s.onDisk[d.Dir])))
		}
	}
	// The rest have lost files on a disk that works. There may be one reason for each.
	for _, why := range slices.Sorted(maps.Keys(s.offline)) {
		report.add(offlineProblem(fmt.Sprintf("for %s, %s", someReplicas(s.offline[why]), why)))
	}
	report.Problems = append(report.Problems, problems...)
}

// offlineText leaves the next step for replicas to nextSteps.
func offlineText(d persistence.DiskInfo, replicas []string) string {
	if d.Logs == 0 {
		return fmt.Sprintf("%s. No replica of this node needs it; to give it up, run on that node: sluice disk remove %s", d.Offline, d.Dir)
	}
	return fmt.Sprintf("%s. It holds %s", d.Offline, heldBy(d, replicas))
}

func heldBy(d persistence.DiskInfo, replicas []string) string {
	if len(replicas) == 0 && d.Logs > 0 { // they have not started, are being deleted, or have lost another disk first
		return plural.Count(d.Logs, "replica")
	}
	return someReplicas(replicas)
}

const lostDiskHelp = "(docs/operate/disks.md#if-replicas-stay-offline)"

// nextSteps follow the names of the replicas that are in each state.
var nextSteps = map[partition.DiskState]string{
	partition.AwaitsCopy: "will be refilled once another replica is known to have every record; " +
		"if this lasts, start the nodes that are down, or give a node its missing disk back. " +
		"If all those disks are lost, stop each of their nodes in turn and run sluice repair " + lostDiskHelp,
	partition.AwaitsRoom: "cannot be refilled, as the other disks lack the room; mount a new disk and run sluice disk replace, lower retention, or move replicas to other nodes",
	partition.OnlyCopy: "cannot be refilled, as there is no other copy; bring the disk back, and if a write to it has failed, restart the node. " +
		"If the disk is lost, stop the node and run sluice repair, after which --tier-backup refills it " + lostDiskHelp,
	partition.Refilling: "will be in sync after the refill on the other disks, which is under way",
}

func (s diskScan) describeReplicas(report *HealthReport) {
	for _, state := range slices.Sorted(maps.Keys(s.inState)) {
		report.Problems = append(report.Problems, health.Problem{Cause: health.OfflineDisk, Reason: someReplicas(s.inState[state]) + " " + nextSteps[state]})
	}
}

// offlineProblem is about a disk. That does not hold up a rolling restart; its replicas do.
func offlineProblem(text string) health.Problem {
	return health.Problem{Cause: health.OfflineDisk, Reason: text, Background: true}
}

func someReplicas(names []string) string {
	if len(names) == 0 {
		return "no replicas"
	}
	slices.Sort(names)
	return fmt.Sprintf("%s (%s)", plural.Count(len(names), "replica"), plural.Some(names, namedReplicas))
}

// offline reports whether node's replica of a partition is on a failed or missing disk.
func (w *Watchdog) offline(id partition.ID, node int32) bool {
	if node != w.env.Node() {
		return w.report(node).Offline.has(id)
	}
	ref, err := w.catalog.Partition(id)
	return err == nil && ref.Offline() != nil
}

// ReplicaOffline reports whether node's replica of a partition is on a failed or missing disk.
func (l *Leaders) ReplicaOffline(id partition.ID, node int32) bool { return l.offline(id, node) }

// QuorumOffline reports whether too many replicas of a partition are offline to elect a leader.
func (l *Leaders) QuorumOffline(id partition.ID) bool {
	_, p := l.catalog.described(id)
	return p != nil && l.halfOffline(id, p.Replicas)
}

// deposedByDisks reports that the last known leader cannot lead any more. No successor would say so.
func (l *Leaders) deposedByDisks(id partition.ID, leader int32) bool {
	_, p := l.catalog.described(id)
	return l.offline(id, leader) || p != nil && p.Target == nil && l.halfOffline(id, p.Replicas)
}

func (l *Leaders) halfOffline(id partition.ID, nodes []int32) bool {
	offline := 0
	for _, node := range nodes {
		if l.offline(id, node) {
			offline++
		}
	}
	return 2*offline >= len(nodes)
}
