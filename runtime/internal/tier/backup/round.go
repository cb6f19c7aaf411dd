package backup

import (
	"cmp"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

// markerWait is how long a final round waits for open transactions.
const markerWait = time.Second

// round makes one restore point, which is a consistent cut, after the group offsets were read:
//
//  1. It notes what is consumed. Records that their owner purges are uploaded now, so that the
//     output of any that are gone by then lies below the ends.
//  2. It notes the ends, and has all below them uploaded.
type round struct {
	final   bool
	cut     consistent.Cut[peer.Place]
	targets map[peer.Place]*target
	// secondAt is when the first step was complete.
	secondAt time.Time
	// listed says that the second step has seen the topics. Any later one is newer than the point.
	listed bool
	// outages decides which partitions it goes on without.
	outages *outages
	// uncoordinated says that a transaction coordinator is offline, so that open transactions may stay so.
	uncoordinated bool
}

// target is a partition's part of a round.
type target struct {
	first peer.LeaderReport // zero until its leader has answered
	// reached says that the store has all that the current step needs.
	reached bool
	// offline says that the round goes on without it, even if it comes back.
	offline bool
}

func newRound(final bool, known *outages) round {
	consumed := consistent.Consumed[peer.Place]{Starts: map[peer.Place]int64{}, Positions: map[peer.Place]int64{}}
	cut := consistent.Cut[peer.Place]{Consumed: consumed, Committing: true, Ends: map[peer.Place]int64{}}
	return round{final: final, cut: cut, targets: map[peer.Place]*target{}, outages: known}
}

// verdict is the result of a step.
type verdict struct {
	demands []peer.Demand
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

// step takes the present topics and the reports of their leaders. backup says that all topics count.
// A partition whose leader is silent is not offline: the round waits for it, however long.
func (r *round) step(topics []controller.TopicSpec, backup bool, reports map[peer.Place]peer.LeaderReport, silent func(partition.ID) bool, now time.Time) (v verdict) {
	second := !r.secondAt.IsZero()
	if second && (r.final || r.uncoordinated) && now.Sub(r.secondAt) >= markerWait {
		r.cut.Committing = false
	}
	for _, t := range topics {
		for index := range t.Partitions {
			at, name := peer.Place{Topic: t.ID, Index: index}, partition.ID{Topic: t.Name, Index: index}
			report, led := reports[at]
			needed := backup || t.Tiered()
			if r.targets[at] == nil && !r.listed && (led || needed) {
				r.targets[at] = &target{}
			}
			offline := r.outages.step(at, led || !needed || silent(name), now)
			switch goal := r.targets[at]; {
			case goal == nil || goal.reached || goal.offline:
			case offline:
				goal.offline = true
			case led:
				goal.first = cmp.Or(goal.first, report)
				if second {
					goal.reached = report.Exempt || r.noteEnd(name, report, &v)
				} else {
					goal.reached = r.noteConsumed(name, goal.first, report, &v)
				}
			case needed:
				v.wait(true, "%s has no leader that answers", name)
			}
		}
	}
	r.listed = second
	if v.waitsFor == "" && !second {
		r.secondAt = now
		for _, goal := range r.targets {
			goal.reached = false
		}
	}
	v.done = v.waitsFor == "" && second
	return v
}

// noteConsumed is the first step for a partition, and reports whether that is complete.
func (r *round) noteConsumed(name partition.ID, first, report peer.LeaderReport, v *verdict) bool {
	r.cut.Starts[report.Place] = int64(first.Start)
	due := consistent.PurgedByOwner(name.Topic) || r.final // the second step may never come
	switch {
	case report.Exempt:
	case due && report.Stored < first.End:
		r.upload(name, report, first.End, v)
		return false
	case consistent.HoldsPositions(name.Topic): // its owner may have deleted what lay below first.End
		r.cut.Positions[report.Place] = int64(report.Stored)
	}
	return true
}

// noteEnd is the second step for a partition, and reports whether that is complete.
func (r *round) noteEnd(name partition.ID, report peer.LeaderReport, v *verdict) bool {
	at := report.Place
	if _, noted := r.cut.Ends[at]; !noted {
		r.cut.Ends[at] = int64(report.End)
	}
	source := consistent.Log{Stable: int64(report.Stable), End: int64(report.End)}
	if !report.Backup { // it needs no markers
		source.End = r.cut.Ends[at]
	}
	switch {
	case !r.cut.Settle(at, source):
		v.wait(false, "%s has an open transaction at offset %d", name, report.Stable)
	case r.cut.Missing(at, consistent.Log{End: int64(report.Stored)}) != nil:
		r.upload(name, report, record.Offset(r.cut.Ends[at]), v)
	default:
		return true
	}
	return false
}

func (r *round) upload(name partition.ID, report peer.LeaderReport, to record.Offset, v *verdict) {
	v.demands = append(v.demands, peer.Demand{Place: report.Place, To: to, Final: r.final})
	v.wait(report.Failure != "", "%s is not uploaded: %s", name, cmp.Or(report.Failure, "it is in progress"))
}

// ranges is catalog.Point.Topics of a round that is done.
func (r *round) ranges(topics []controller.TopicSpec) map[controller.TopicID][]catalog.Range {
	all := map[controller.TopicID][]catalog.Range{}
	for _, t := range topics {
		for index := int32(0); index < t.Partitions && r.targets[peer.Place{Topic: t.ID, Index: index}] != nil; index++ {
			at := peer.Place{Topic: t.ID, Index: index}
			first := r.targets[at].first
			end, noted := r.cut.Ends[at]
			if !noted { // the store does not get it
				end = int64(first.End)
			} else if consistent.HoldsPositions(t.Name) {
				end = r.cut.Positions[at]
			}
			all[t.ID] = append(all[t.ID], catalog.Range{Start: record.Offset(r.cut.Starts[at]), End: record.Offset(end), Epoch: first.Epoch, Peak: first.Peak})
		}
	}
	return all
}

// offline is catalog.Point.Offline of a round that is done, without the coordinators.
func (r *round) offline(topics []controller.TopicSpec) (list []catalog.Offline) {
	for _, t := range topics {
		for index := range t.Partitions {
			if at := (peer.Place{Topic: t.ID, Index: index}); r.targets[at] != nil && r.targets[at].offline {
				list = append(list, offlineAt(at, partition.ID{Topic: t.Name, Index: index}))
			}
		}
	}
	return list
}

// trims lets the backups drop what lies before a point that is in the store.
func trims(point catalog.Point, reports map[peer.Place]peer.LeaderReport) (demands []peer.Demand) {
	for at, report := range reports {
		if kept, ok := point.Range(at.Topic, at.Index); ok && report.Backup && kept.Start > report.BackupStart {
			demands = append(demands, peer.Demand{Place: at, Keep: kept.Start})
		}
	}
	return demands
}
