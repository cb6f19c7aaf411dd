package tiering

import (
	"slices"

	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// summarize completes the report from the plans.
func (r *restorer) summarize() {
	report := &r.report
	report.Rehearsal, report.Stopped = r.Rehearse, catalog.LastStop(r.source.stops)
	for _, note := range r.Replaced {
		if !slices.Contains(report.Notes, note) {
			report.Notes = append(report.Notes, note)
		}
	}
	report.Partitions, report.Empty, report.Existing = []RestoredPartition{}, nil, nil
	for _, t := range r.topics {
		switch {
		case t.action == keep && !slices.ContainsFunc(t.parts, (*partitionPlan).lacks):
			report.Existing = append(report.Existing, t.Name)
		case !t.stored:
			report.Empty = append(report.Empty, t.Name)
		}
		for _, p := range t.parts {
			if t.stored || !p.row.whole() {
				report.Partitions = append(report.Partitions, p.row)
			}
		}
	}
	report.Groups, report.Items = nil, map[string]int{inventory.Topic: len(r.topics)}
	for _, g := range r.groups() {
		report.Groups = append(report.Groups, g.Name)
	}
	report.Groups = slices.Compact(slices.Sorted(slices.Values(report.Groups)))
	for _, item := range r.items() {
		report.Items[item.Kind]++
	}
	whole := !slices.ContainsFunc(report.Partitions, func(p RestoredPartition) bool { return !p.whole() })
	report.Unknown = r.unknown(whole)
	report.Complete = len(report.Unknown)+len(report.Lost) == 0 && whole
}

// unknown says what the store cannot tell. whole says that no record is known to be lost.
func (r *restorer) unknown(whole bool) (list []string) {
	s, point := &r.source, timestamp(r.source.branch())
	positions := point
	if r.Same && !r.NewerPoint {
		positions = "the time of these disks"
	}
	unsaved := slices.IndexFunc(s.stops, func(stop catalog.Stop) bool { return stop.Unsaved != "" })
	list = append(r.unknownOfDeleted(), r.unknownOfOffline()...)
	switch {
	case r.onlyUndeletes(): // those had ended before the source did
	case s.stops == nil && s.point().IsZero():
		addf(&list, "the store has no restore point: each partition may lack its newest records, and groups may skip input whose results are lost")
	case s.stops == nil:
		addf(&list, "%v: what it acknowledged after %s may be lost, and a transaction from then on may be visible in only some partitions", s.unproven, point)
		addf(&list, "groups and channels continue from %s, and repeat what they had read since; groups that began later need sluice group seek", positions)
	case unsaved >= 0:
		addf(&list, "groups and channels continue from %s, and repeat what they had read since: a node stopped without a restore point (%s)", positions, s.stops[unsaved].Unsaved)
	}
	if r.Whole {
		list = append(list, s.MissingState(s.stops, whole)...)
	}
	for _, c := range s.family {
		if c.Written.IsZero() && slices.Contains(c.Replaces, s.In) && c.Dir != r.before.state.current().ID {
			addf(&list, "%s was begun from this source and has left no catalog: anything that it acknowledged is lost", c.Generation)
		}
	}
	switch {
	case s.Backup || len(r.Topics) > 0:
	case r.Same:
		addf(&list, "the source ran without --tier-backup, so users, ACLs, quotas, schemas, topologies, hosts and untiered topics are as old as these disks")
	default:
		addf(&list, "the source ran without --tier-backup, so any users, ACLs, quotas, schemas, topologies and hosts are not restored")
	}
	return list
}

// unused describes what the store may have and the cluster has not got. A missing object may be put back.
func (r *restorer) unused() (list []string) {
	if r.Whole {
		list = slices.Clone(r.source.Unused)
	}
	for _, t := range r.topics {
		if t.stored && (t.action == leave || slices.ContainsFunc(t.parts, func(p *partitionPlan) bool { return p.row.Problem != "" })) {
			list = append(list, recordsOf(t.Name, r.source.In))
		}
	}
	return list
}
