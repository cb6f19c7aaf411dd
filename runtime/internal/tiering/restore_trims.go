package tiering

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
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
func (r *restorer) keepsRecords(t controller.TopicSpec) bool {
	return r.Same && inventory.RoleOf(t.Name) == inventory.Records && !consistent.PurgedByOwner(t.Name) && !r.isMirror(t.ID)
}

// keepDeleted includes in the catch-up the topics that the source has deleted but still has a backup of.
func (r *restorer) keepDeleted() {
	for _, d := range r.source.Deleted {
		_, here := r.before.TopicByID(d.ID)
		reused := slices.ContainsFunc(r.topics, func(t *topicPlan) bool { return t.Name == d.Name })
		if here && r.before.order == nil && !reused && r.keepsRecords(d.TopicSpec) {
			r.Undeleted = append(r.Undeleted, d.ID)
		}
		if slices.Contains(r.Undeleted, d.ID) {
			r.topics = append(r.topics, &topicPlan{TopicSpec: d.TopicSpec, deleted: &d, stored: true})
			addf(&r.report.Notes, "topic %s is kept, although the source had deleted it", d.Name)
			r.source.Items = append(r.source.Items, d.Items()...)
			slices.SortFunc(r.source.Items, inventory.Compare)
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

// findLowered finds the topics whose retention the source has lowered, so that their leaders are asked what that would delete.
func (r *restorer) findLowered(context.Context) error {
	for _, t := range r.topics {
		here, exists := r.before.TopicByID(t.ID)
		if !exists || !r.Newer || !r.keepsRecords(t.TopicSpec) {
			continue
		}
		source := retentionConfigs(r.source.Defaults, t.Configs)
		if t.laxer = laxer(retentionConfigs(r.inherited(r.before), here.Configs), source); len(t.laxer) > 0 {
			for _, p := range t.parts {
				p.lowered = source
			}
		}
	}
	return nil
}

// findTrim sets p.trimmed, unless the cluster's own retention would delete those records too.
func (p *partitionPlan) findTrim() {
	first, end := p.local.Start, min(p.start(), max(p.local.Last.End, p.local.LocalStart))
	expired := p.local.Retained > p.local.LocalStart && p.local.Retained >= end
	displaced := p.local.RetentionBytes > 0 && p.tier.Bytes+p.backup.Bytes >= p.local.RetentionBytes && p.standing == behind
	if first < end && !expired && !displaced {
		p.trimmed = tiered.Span{First: first, End: end}
	}
}

func (p *partitionPlan) isTrimmed() bool { return p.trimmed.End > 0 }

// findTrims finds the records that only the cluster still has, and keeps the retention that they need.
func (r *restorer) findTrims(ctx context.Context) error {
	for _, t := range r.topics {
		if !r.keepsRecords(t.TopicSpec) {
			continue
		}
		for _, p := range t.parts {
			if p.standing == absent && r.before.order != nil { // an earlier attempt may have deleted the log
				staged, err := r.findStaged(ctx, p.place, t.Name)
				if err != nil {
					return err
				}
				p.trimmed = tiered.Span{First: staged.First, End: min(staged.End, p.start())}
			} else if t.stored && (p.standing == equal || p.standing == behind) {
				p.findTrim()
			}
		}
		r.keepRetention(t)
	}
	return nil
}

func (r *restorer) keepRetention(t *topicPlan) {
	if len(t.laxer) > 0 && slices.ContainsFunc(t.parts, func(p *partitionPlan) bool { return p.isTrimmed() || p.local.WouldExpire }) {
		all := map[controller.TopicID]map[string]string{t.ID: t.laxer}
		maps.Copy(all, r.Retention) // which a view may share
		r.Retention = all
	}
	kept, source := r.Retention[t.ID], retentionConfigs(r.source.Defaults, t.Configs)
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		addf(&r.report.Notes, "topic %s keeps %s=%s, as the source's %s would delete restored records", t.Name, name, kept[name], source[name])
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
func (p *partitionPlan) describeTrim(report *TierRestored) {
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

// protectTrimmed comes before the steps that would delete those records.
func (r *restorer) protectTrimmed(ctx context.Context) error {
	var uploads []*partitionPlan
	for _, t := range r.topics {
		var err error
		if _, exists := r.before.TopicByID(t.ID); exists && r.Retention[t.ID] != nil { // the source's default may be the lower one
			err = r.setConfigs(ctx, t.Name, r.Retention[t.ID], false)
		}
		if err == nil && slices.ContainsFunc(t.parts, t.stages) {
			err = r.mark(ctx, t.ID, false)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		for _, p := range t.parts {
			if t.stages(p) { // beyond trimmed.End, there may be markers
				job := refill{place: p.place, Stage: true, Start: p.trimmed.First, End: min(p.start(), p.local.End)}
				uploads = append(uploads, &partitionPlan{place: p.place, row: p.row, refill: &job})
			}
		}
	}
	return r.runRefills(ctx, "saving the trimmed records", uploads)
}

func (e *env) findStaged(ctx context.Context, at place, topic string) (tiered.Recoverable, error) {
	p := at.in(topic, false)
	p.Staged = true
	return e.tier.Find(ctx, p, []tiered.IncarnationID{e.view().state.current().ID})
}

// dropStaged must not come before the order is Finished: another attempt would trim those records again.
func (r *restorer) dropStaged(ctx context.Context) {
	if !r.Same || r.Rehearse {
		return
	}
	dir := tiered.StagingDir(r.view().state.current().ID)
	if err := r.tier.Purge(ctx, dir, ctx.Err); err != nil {
		r.Log.Warn("cannot delete a directory of the store that is no longer needed; delete it yourself", "directory", dir, "err", err)
	}
}
