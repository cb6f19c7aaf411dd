package restore

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Old disks are often restored to undo a mistake. So their catch-up does not repeat what the source
// has done to users' records since: a trim, a lower retention, or the deletion of a topic. Before it
// replaces a log, it stages the trimmed records in the store. The report names the exceptions:
//
//   - A tiered partition keeps only its local records, and only if the tier has no newer ones.
//   - A deleted topic is dropped if it was created again, or is tiered and past its grace period.
//   - A rehearsal cannot stage, so it keeps the trimmed records and lacks the newer ones.

// keepsRecords reports whether a catch-up keeps a topic's deleted records. The owners of other topics
// trim what they have processed, and a mirror follows its source.
func (pl *plan) keepsRecords(t controller.TopicSpec) bool {
	return pl.Same && inventory.RoleOf(t.Name) == inventory.Records && !consistent.PurgedByOwner(t.Name) && !pl.isMirror(t.ID)
}

// keepDeleted includes in the catch-up the topics that the source has deleted but still has a backup of.
func (pl *plan) keepDeleted() {
	for _, d := range pl.source.Deleted {
		_, here := pl.before.TopicByID(d.ID)
		reused := slices.ContainsFunc(pl.topics, func(t *topicPlan) bool { return t.Name == d.Name })
		if here && pl.before.Order == nil && !reused && pl.keepsRecords(d.TopicSpec) {
			pl.Undeleted = append(pl.Undeleted, d.ID)
		}
		if slices.Contains(pl.Undeleted, d.ID) {
			pl.topics = append(pl.topics, &topicPlan{TopicSpec: d.TopicSpec, deleted: &d, stored: true})
			addf(&pl.report.Notes, "topic %s is kept, although the source had deleted it", d.Name)
			pl.source.Items = append(pl.source.Items, d.Items()...)
			slices.SortFunc(pl.source.Items, inventory.Compare)
		}
	}
}

// retentionConfigs returns the configs by which a topic deletes records. Later layers override earlier ones.
func retentionConfigs(layers ...map[string]string) map[string]string {
	values := map[string]string{}
	for _, name := range []string{"cleanup.policy", "retention.ms", "retention.bytes"} {
		c, _ := configs.Topic.Find(name)
		values[name] = c.Default
		for _, layer := range layers {
			if value, ok := layer[name]; ok {
				values[name] = value
			}
		}
	}
	return values
}

// laxer returns those of own retentionConfigs that keep more records than the source's.
func laxer(own, source map[string]string) map[string]string {
	ours, _ := partition.ParseConfig(own) // a controller has checked both
	theirs, _ := partition.ParseConfig(source)
	more := map[string]bool{
		"cleanup.policy":  theirs.Delete && !ours.Delete,
		"retention.ms":    uint64(ours.Retention.Age) > uint64(theirs.Retention.Age), // -1 is unlimited
		"retention.bytes": uint64(ours.Retention.Bytes) > uint64(theirs.Retention.Bytes),
	}
	own = maps.Clone(own)
	maps.DeleteFunc(own, func(name, _ string) bool { return !more[name] })
	return own
}

// findTrim sets p.trimmed, unless the cluster's own retention would delete those records too.
func (p *partitionPlan) findTrim() {
	first, end := p.local.Start, min(p.start(), max(p.local.Last.End, p.local.LocalStart))
	expired := p.local.Retained > p.local.LocalStart && p.local.Retained >= end
	displaced := p.local.RetentionBytes > 0 && p.tier.Bytes+p.backup.Bytes >= p.local.RetentionBytes && p.standing == behind
	if first < end && !expired && !displaced {
		p.trimmed = tierstore.Span{First: first, End: end}
	}
}

func (p *partitionPlan) isTrimmed() bool { return p.trimmed.End > 0 }

func (pl *plan) keepRetention(t *topicPlan) {
	if len(t.laxer) > 0 && slices.ContainsFunc(t.partitions, func(p *partitionPlan) bool { return p.isTrimmed() || p.local.WouldExpire }) {
		all := map[controller.TopicID]map[string]string{t.ID: t.laxer}
		maps.Copy(all, pl.Retention) // which a view may share
		pl.Retention = all
	}
	kept, source := pl.Retention[t.ID], retentionConfigs(pl.source.Defaults, t.Configs)
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		addf(&pl.report.Notes, "topic %s keeps %s=%s, as the source's %s would delete restored records", t.Name, name, kept[name], source[name])
	}
	if len(kept) > 0 {
		all := maps.Collect(maps.All(t.Configs))
		maps.Copy(all, kept)
		t.Configs = all
	}
}

// stages reports whether the log of p is replaced, and its trimmed records must pass through the store.
func (t *topicPlan) stages(p *partitionPlan) bool {
	return t.action == replace && p.isTrimmed() && !t.Tiered()
}

// deletedEarly reports that the cluster's own retention would have kept some of the trimmed records below end.
func (p *partitionPlan) deletedEarly(end record.Offset) bool {
	switch limit := p.local.RetentionBytes; {
	case p.lowered != nil:
		return true
	case limit >= 0 && p.tier.Bytes+p.backup.Bytes >= limit/2: // the rest may not have been uploaded
		return false
	}
	wholeTier := p.local.UnexpiredEnd > 0 && end >= p.local.UnexpiredEnd
	return wholeTier || p.tier.Trimmed > p.trimmed.First || end > max(p.local.LocalStart, p.local.Retained)
}

// describeTrim says what becomes of the trimmed records of a partition that is planned.
func (p *partitionPlan) describeTrim(report *tierapi.TierRestored) {
	name := fmt.Sprintf("%s-%d", p.row.Topic, p.Index)
	back := min(record.Offset(p.row.Start), p.trimmed.End)
	if p.trimmed.First < back {
		list := &report.Notes
		if p.deletedEarly(back) {
			list = &report.Lost
		}
		addf(list, "%s drops offsets %d to %d, which the source had deleted: a tiered topic cannot get them back", name, p.trimmed.First, back-1)
	}
	if back == p.trimmed.End {
		return
	}
	addf(&report.Notes, "%s has offsets %d to %d back, which the source had deleted; sluice topic trim deletes them again", name, back, p.trimmed.End-1)
	if p.trimmed.End < p.start() {
		addf(&report.Notes, "%s may lack records at offsets %d to %d: they are newer than these disks, and the source had deleted them", name, p.trimmed.End, p.start()-1)
	}
}
