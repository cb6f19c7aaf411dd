package restore

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// summarize completes the report from the plans.
func (pl *plan) summarize() {
	report := &pl.report
	report.Rehearsal, report.Stopped = pl.Rehearse, catalog.LastStop(pl.source.stops)
	for _, note := range pl.Replaced {
		if !slices.Contains(report.Notes, note) {
			report.Notes = append(report.Notes, note)
		}
	}
	report.Partitions, report.Empty, report.Existing = []tierapi.RestoredPartition{}, nil, nil
	for _, t := range pl.topics {
		switch {
		case t.action == keep && !slices.ContainsFunc(t.partitions, (*partitionPlan).lacks):
			report.Existing = append(report.Existing, t.Name)
		case !t.stored:
			report.Empty = append(report.Empty, t.Name)
		}
		for _, p := range t.partitions {
			if t.stored || !isWhole(p.row) {
				report.Partitions = append(report.Partitions, p.row)
			}
		}
	}
	report.Groups, report.Items = nil, map[string]int{inventory.Topic: len(pl.topics)}
	for _, g := range pl.groups() {
		report.Groups = append(report.Groups, g.Name)
	}
	report.Groups = slices.Compact(slices.Sorted(slices.Values(report.Groups)))
	for _, item := range pl.items() {
		report.Items[item.Kind]++
	}
	whole := !slices.ContainsFunc(report.Partitions, func(p tierapi.RestoredPartition) bool { return !isWhole(p) })
	report.Unknown = pl.unknown(whole)
	report.Complete = len(report.Unknown)+len(report.Lost) == 0 && whole
}

// unknown says what the store cannot tell. whole says that no record is known to be lost.
func (pl *plan) unknown(whole bool) (list []string) {
	s, point := &pl.source, tierapi.Timestamp(pl.source.branch())
	positions := point
	if pl.Same && !pl.NewerPoint {
		positions = "the time of these disks"
	}
	unsaved := slices.IndexFunc(s.stops, func(stop catalog.Stop) bool { return stop.Unsaved != "" })
	list = append(pl.unknownOfDeleted(), pl.unknownOfOffline()...)
	switch {
	case pl.onlyUndeletes(): // those had ended before the source did
	case s.stops == nil && s.point().IsZero():
		addf(&list, "the tier has no restore point: each partition may lack its newest records, and groups may skip input whose results are lost")
	case s.stops == nil:
		addf(&list, "%v: what it acknowledged after %s may be lost, and a transaction from then on may be visible in only some partitions", s.unproven, point)
		addf(&list, "groups and channels continue from %s, and repeat what they had read since; groups that began later need sluice group seek", positions)
	case unsaved >= 0:
		addf(&list, "groups and channels continue from %s, and repeat what they had read since: a node stopped without a restore point (%s)", positions, s.stops[unsaved].Unsaved)
	}
	if pl.Whole {
		list = append(list, s.MissingState(s.stops, whole)...)
	}
	for _, c := range s.family {
		if c.Written.IsZero() && slices.Contains(c.Replaces, s.In) && c.Dir != pl.before.State.Current().ID {
			addf(&list, "%s was begun from this source and has left no catalog: anything that it acknowledged is lost", c.Generation)
		}
	}
	switch {
	case s.Backup || len(pl.Topics) > 0:
	case pl.Same:
		addf(&list, "the source ran without --tier-backup, so users, ACLs, quotas, schemas, topologies, hosts and untiered topics are as old as these disks")
	default:
		addf(&list, "the source ran without --tier-backup, so any users, ACLs, quotas, schemas, topologies and hosts are not restored")
	}
	return list
}

// unused describes what the store may have and the cluster has not got. A missing object may be put back.
func (pl *plan) unused() (list []string) {
	if pl.Whole {
		list = slices.Clone(pl.source.Unused)
	}
	for _, t := range pl.topics {
		if t.stored && (t.action == leave || slices.ContainsFunc(t.partitions, func(p *partitionPlan) bool { return p.row.Problem != "" })) {
			list = append(list, metadata.RecordsOf(t.Name, pl.source.In))
		}
	}
	return list
}

const unknownEnd = "topic %s may lack what was written after its last upload: too few replicas have reported where it ended"

// reportUnknownEnd fails an undelete that cannot show a topic to be whole.
func (pl *plan) reportUnknownEnd(t *topicPlan) {
	switch {
	case pl.Whole || t.deleted == nil || endsKnown(*t.deleted):
	case slices.ContainsFunc(t.partitions, func(p *partitionPlan) bool { return p.newest().Found() }):
		addf(&pl.report.Lost, unknownEnd, t.Name)
	default:
		addf(&pl.report.Lost, "topic %s is back without records: it was empty, or deleted before its first upload", t.Name)
	}
}

// unknownOfDeleted says what the store cannot tell of the deleted topics.
func (pl *plan) unknownOfDeleted() (list []string) {
	for _, t := range pl.topics {
		if t.deleted != nil && !endsKnown(*t.deleted) {
			addf(&list, unknownEnd, t.Name)
		}
	}
	if !pl.Whole && slices.ContainsFunc(pl.topics, func(t *topicPlan) bool { return t.deleted != nil }) {
		addf(&list, "groups continue from the last restore point before the deletion; any that began later need sluice group seek")
	}
	return list
}

// unknownOfOffline says what a restore cannot know of the partitions that its point lacks.
func (pl *plan) unknownOfOffline() (list []string) {
	restored := map[controller.TopicID]bool{}
	for _, t := range pl.topics {
		restored[t.ID] = true
	}
	var records, coordinators []catalog.Offline
	for _, o := range pl.source.Point.Offline {
		if restored[o.Topic] {
			records = append(records, o)
		} else if controller.InternalTopic(o.TopicName()) {
			coordinators = append(coordinators, o)
		}
	}
	if len(records) > 0 {
		addf(&list, "the restore point lacks %s, which had no leader: records %s may be lost there, although groups and channels count their input as consumed",
			catalog.DescribeOffline(records), offlineSince(records))
	}
	if len(coordinators) > 0 {
		addf(&list, "the restore point lacks %s, which had no leader: group offsets and transactions %s may be lost", catalog.DescribeOffline(coordinators), offlineSince(coordinators))
	}
	return list
}

func offlineSince(list []catalog.Offline) string {
	first := slices.MinFunc(list, func(a, b catalog.Offline) int { return a.Since.Compare(b.Since) })
	if first.Since.IsZero() {
		return "of any age"
	}
	return fmt.Sprintf("from %s on", tierapi.Timestamp(first.Since))
}

// lastReport returns that of the last restore of what the request names, and whether the cluster still has its result.
func (pl *plan) lastReport() (_ tierapi.TierRestored, holds bool) {
	if len(pl.Topics) == 0 {
		last, _ := metadata.Object[tierapi.TierRestored](pl.before.Image, metadata.ReportName)
		if len(pl.before.State.Unused) > 0 {
			addf(&last.Notes, "to try one of your own topics again, delete it, and pass --topics with --source %s", last.Source)
		}
		return last, last.Source != "" && !pl.catchesUp()
	}
	last, _ := metadata.Object[lastTopicsRestore](pl.before.Image, metadata.TopicsReportName)
	for _, id := range last.Order.Created {
		if _, exists := pl.before.TopicByID(id); !exists {
			return last.Report, false
		}
	}
	return last.Report, len(last.Order.Created) == len(pl.Topics) && slices.Equal(pl.Topics, last.Order.Topics)
}

// lastTopicsRestore is the last restore of chosen topics, for a command that has missed its end.
type lastTopicsRestore struct {
	Order  order                `json:"order"`
	Report tierapi.TierRestored `json:"report"`
}

// keptReportBytes is below the limit of an object.
const keptReportBytes = 512 << 10

// shortened returns as much of r as the metadata can keep, losses first.
func shortened(r tierapi.TierRestored) tierapi.TierRestored {
	if len(metadata.Encode(r)) <= keptReportBytes {
		return r
	}
	r.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), isWhole)
	r.Groups, r.Existing = nil, nil
	last := r.Notes[max(len(r.Notes)-replacedMax-1, 0):] // order.Replaced is there
	r.Notes = append([]string{"this report was too long to keep; it names only the first losses"}, last...)
	for len(metadata.Encode(r)) > keptReportBytes {
		r.Notes = r.Notes[:(len(r.Notes)+1)/2]
		r.Partitions, r.Empty, r.Lost = r.Partitions[:len(r.Partitions)/2], r.Empty[:len(r.Empty)/2], r.Lost[:len(r.Lost)/2]
	}
	return r
}

func isWhole(p tierapi.RestoredPartition) bool { return p.NotUploaded == 0 && p.Problem == "" }

func addf(list *[]string, format string, args ...any) {
	*list = append(*list, fmt.Sprintf(format, args...))
}
