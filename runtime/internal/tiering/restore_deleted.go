package tiering

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
)

// awaitDeleted waits until the nodes have uploaded the rest of the deleted topics that the request names.
func (r *restorer) awaitDeleted(ctx context.Context) error {
	q := PeerRequest{CatchUp: true}
	for _, d := range r.before.tombstones(r.grace(r.before), time.Now()) {
		if r.names(d.TopicSpec) && d.UploadIn != "" {
			q.Deleted = append(q.Deleted, d.ID)
		}
	}
	if len(q.Deleted) == 0 || r.before.order != nil {
		return nil
	}
	r.show("waiting for the last uploads of the deleted topics", 0)
	err := r.awaitAll(ctx, leadersWait, reportTimeout, q)
	switch {
	case err == nil, r.DryRun:
	case r.AcceptLoss:
		if err := r.cancelUploads(ctx, q.Deleted); err != nil {
			return err
		}
	default:
		return refusal("every node must run, and have uploaded the rest of a deleted topic: %v. See sluice cluster health, and repeat this; --accept-loss gives up what is not uploaded", err)
	}
	if r.before, err = r.freshView(ctx); err == nil && r.before.order != nil {
		return controller.ErrObjectChanged
	}
	return err
}

// cancelUploads has the nodes drop the logs, unless the restore would fail all the same.
func (r *restorer) cancelUploads(ctx context.Context, topics []controller.TopicID) error {
	if _, err := r.askAll(ctx, reportTimeout, PeerRequest{}); err != nil {
		return refusal("every node must run to restore a topic: %v", err)
	}
	if _, err := r.catalogs.Get(ctx, r.before.state.current().ID); err != nil {
		return err
	}
	for _, id := range topics {
		if d, version := r.view().DeletedTopic(id); d.UploadIn != "" {
			d.UploadIn = ""
			if err := r.controller().AlterObjects(ctx, putTombstone(d, version)); err != nil {
				return err
			}
		}
	}
	return nil
}

// endsKnown reports whether it is known where each log of a deleted topic has ended.
func endsKnown(d controller.DeletedTopic) bool {
	for index := range d.Partitions {
		if !d.EndKnown(index) {
			return false
		}
	}
	return true
}

// deletedNamed returns the deleted topics that a name or id may mean. One that was never written to,
// as when a client has created it again, counts only if there is no other.
func deletedNamed(all []controller.DeletedTopic, name string) []controller.DeletedTopic {
	var used, unused []controller.DeletedTopic
	for _, d := range all {
		switch {
		case d.Name != name && d.ID.String() != name:
		case endsKnown(d) && !slices.ContainsFunc(d.Logs, func(l controller.DeletedPartition) bool { return l.Next > 0 }):
			unused = append(unused, d)
		default:
			used = append(used, d)
		}
	}
	if len(used) == 0 {
		return unused
	}
	return used
}

// describeDeleted adds what the replicas of a deleted topic have reported.
func (p *partitionPlan) describeDeleted(d *controller.DeletedTopic, generation string) {
	if d == nil || int(p.Index) >= len(d.Logs) {
		return
	}
	log := d.Logs[p.Index]
	p.reached, p.highest = max(p.reached, log.End), max(p.highest, log.Next)
	// An earlier generation may have brought it back, and written to it, after its last catalog.
	p.endKnown = d.EndKnown(p.Index) && d.UploadIn == generation
	p.point.Epoch = max(p.point.Epoch, int32(log.Term))
	p.point.Start = max(p.point.Start, log.Start)
}

const unknownEnd = "topic %s may lack what was written after its last upload: too few replicas have reported where it ended"

// reportUnknownEnd fails an undelete that cannot show a topic to be whole.
func (r *restorer) reportUnknownEnd(t *topicPlan) {
	switch {
	case r.Whole || t.deleted == nil || endsKnown(*t.deleted):
	case slices.ContainsFunc(t.parts, func(p *partitionPlan) bool { return p.newest().Found() }):
		addf(&r.report.Lost, unknownEnd, t.Name)
	default:
		addf(&r.report.Lost, "topic %s is back without records: it was empty, or deleted before its first upload", t.Name)
	}
}

// unknownOfDeleted says what the store cannot tell of the deleted topics.
func (r *restorer) unknownOfDeleted() (list []string) {
	for _, t := range r.topics {
		if t.deleted != nil && !endsKnown(*t.deleted) {
			addf(&list, unknownEnd, t.Name)
		}
	}
	if !r.Whole && slices.ContainsFunc(r.topics, func(t *topicPlan) bool { return t.deleted != nil }) {
		addf(&list, "groups continue from the last restore point before the deletion; any that began later need sluice group seek")
	}
	return list
}

// onlyUndeletes reports whether the request names deleted topics, and no others.
func (r *restorer) onlyUndeletes() bool {
	return len(r.Topics) > 0 && !slices.ContainsFunc(r.topics, func(t *topicPlan) bool { return t.deleted == nil })
}

// dropReplacedTails deletes what a tiered topic has uploaded at its deletion, if another source's copy
// takes its place. A later restore would append those records to that copy.
func (r *restorer) dropReplacedTails(ctx context.Context) error {
	for _, t := range r.topics {
		d, _ := r.before.DeletedTopic(t.ID)
		if r.Whole || r.Rehearse || !d.Tiered() || r.source.In == r.before.state.current().ID || t.deleted != nil {
			continue
		}
		for index := range d.Logs {
			dir := fmt.Sprintf("%s/%s/%d%s", r.before.state.current().ID, t.ID.Hex(), index, tiered.BackupSuffix)
			if err := r.tier.Purge(ctx, dir, ctx.Err); err != nil {
				return err
			}
		}
	}
	return nil
}
