package tiering

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// place is a partition. Unlike its name, it is not that of a later topic too.
type place struct {
	Topic controller.TopicID
	Index int32
}

// leaderReport is what its leader knows of a partition.
type leaderReport struct {
	place
	Epoch              int32
	Start, Stable, End record.Offset
	// Gap counts the offsets before End that are known to have no records.
	Gap record.Offset `json:",omitempty"`
	// Stored is the offset below which the store has all of it, and BackupStart where its backup begins.
	Stored, BackupStart record.Offset
	// Backup says that the store gets transactions with their markers. A tier gets their outcomes instead.
	Backup bool `json:",omitempty"`
	// Exempt says that it is not to be uploaded now.
	Exempt  bool   `json:",omitempty"`
	Failure string `json:",omitempty"` // of the last upload
}

// demand asks a leader to upload up to To without delay, and allows its backup to begin at Keep.
type demand struct {
	place
	To, Keep record.Offset
	// Final says that the node which asks is stopping, so nothing may hold records back.
	Final bool `json:",omitempty"`
}

// markerWait is how long a final round waits for open transactions.
const markerWait = time.Second

// round makes one restore point, after the group offsets were read. It takes two steps, so that
// nothing which says "done" is newer than the results of that work:
//
//  1. It notes all log starts, and has the topics with positions and with consumed input uploaded.
//  2. It then notes all log ends, waits for the transactions below them, and has all that uploaded.
type round struct {
	final   bool
	targets map[place]*target
	// secondAt is when the first step was complete.
	secondAt time.Time
}

// target is a partition's part of a round.
type target struct {
	catalog.Range
	// upload is how far the store must get in the current step, and reached says that it has.
	upload  record.Offset
	reached bool
	// noted says that upload is the log end of the second step, and decided that it includes the
	// markers of the transactions below that.
	noted, decided bool
}

// verdict is the result of a step.
type verdict struct {
	demands []demand
	// waitsFor names one partition that the round waits for, or is "".
	waitsFor string
	// stuck says that uploads alone will not end the wait.
	stuck bool
	done  bool
}

func (v *verdict) wait(stuck bool, format string, args ...any) {
	if v.waitsFor == "" || stuck && !v.stuck {
		v.waitsFor, v.stuck = fmt.Sprintf(format, args...), stuck
	}
}

// uploadedFirst reports whether a topic belongs to the first step. The owners of channels and of
// Kafka Streams' repartition topics delete records as soon as they have their results.
func uploadedFirst(topic string) bool {
	role := inventory.RoleOf(topic)
	return role == inventory.Positions || role == inventory.Events || strings.HasSuffix(topic, "-repartition")
}

// step takes the present topics and the reports of their leaders. backup says that all topics count.
func (r *round) step(topics []controller.TopicSpec, backup bool, reports map[place]leaderReport, now time.Time) (v verdict) {
	second := !r.secondAt.IsZero()
	for _, t := range topics {
		for index := range t.Partitions {
			at, name := place{t.ID, index}, partition.ID{Topic: t.Name, Index: index}
			report, led := reports[at]
			goal := r.targets[at]
			switch {
			case goal == nil && second, goal != nil && goal.reached: // the former is newer than the point
				continue
			case !led:
				if backup || t.Tiered() {
					v.wait(true, "%s has no leader that answers", name)
				}
				continue
			case goal == nil:
				goal = &target{Range: catalog.Range{Start: report.Start, End: report.End, Epoch: report.Epoch}}
				if uploadedFirst(t.Name) || r.final { // the second step may never come
					goal.upload = report.End
				}
				r.targets[at] = goal
			}
			if second {
				goal.aim(report, r.final && now.Sub(r.secondAt) >= markerWait)
			}
			r.follow(name, goal, report, &v)
		}
	}
	if v.waitsFor == "" && !second {
		r.secondAt = now
		for _, goal := range r.targets {
			goal.reached = false
		}
	}
	v.done = v.waitsFor == "" && second
	return v
}

// aim sets the goal of the second step.
func (t *target) aim(report leaderReport, impatient bool) {
	if !t.noted {
		t.noted, t.upload = true, report.End
	}
	if !t.decided && (report.Stable >= t.upload || impatient) {
		t.decided = true
		if report.Backup {
			t.upload = report.End
		}
	}
}

func (r *round) follow(name partition.ID, goal *target, report leaderReport, v *verdict) {
	switch positions := inventory.RoleOf(name.Topic) == inventory.Positions; {
	case report.Exempt:
		goal.reached = true
	case goal.noted && !goal.decided:
		v.wait(false, "%s has an open transaction at offset %d", name, report.Stable)
	case report.Stored < goal.upload:
		v.demands = append(v.demands, demand{place: report.place, To: goal.upload, Final: r.final})
		v.wait(report.Failure != "", "%s is not uploaded: %s", name, cmp.Or(report.Failure, "it is in progress"))
	default:
		goal.reached = true
		if goal.noted && !positions {
			goal.End = goal.upload
		} else if !goal.noted && positions { // its owner may have deleted what lay below goal.upload
			goal.End = report.Stored
		}
	}
}

// ranges is catalog.Point.Topics of a round that is done.
func (r *round) ranges(topics []controller.TopicSpec) map[controller.TopicID][]catalog.Range {
	all := map[controller.TopicID][]catalog.Range{}
	for _, t := range topics {
		for index := int32(0); index < t.Partitions && r.targets[place{t.ID, index}] != nil; index++ {
			all[t.ID] = append(all[t.ID], r.targets[place{t.ID, index}].Range)
		}
	}
	return all
}

// trims lets the backups drop what lies before a point that is in the store.
func trims(point catalog.Point, reports map[place]leaderReport) (demands []demand) {
	for at, report := range reports {
		if kept, ok := point.Range(at.Topic, at.Index); ok && report.Backup && kept.Start > report.BackupStart {
			demands = append(demands, demand{place: at, Keep: kept.Start})
		}
	}
	return demands
}
