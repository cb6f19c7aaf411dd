package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// groupRestorer changes the groups and transactional ids, and only as a Kafka client would.
type groupRestorer struct {
	plan     *plan
	progress *progress
	client   func() (*kgo.Client, error)
}

// rewindGroups takes back the offsets that have passed a gap which the store's records are about to fill.
func (r *groupRestorer) rewindGroups(ctx context.Context) error {
	var ends kadm.Offsets
	for _, p := range r.plan.partitions() {
		if p.standing == behind && p.refill != nil && p.refill.End > 0 {
			ends.AddOffset(p.row.Topic, p.Index, int64(max(p.local.Last.End, p.local.LocalStart)), -1)
		}
	}
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	return backoff.Retry(ctx, retry.For(stallMax), func() error { return coordinated.Rewind(ctx, client, ends) })
}

func (r *groupRestorer) restoreGroups(ctx context.Context) error {
	r.progress.show("restoring the groups' offsets", 0)
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	// An old copy keeps its own offsets if the source's would skip input whose results are lost.
	overwrite := r.plan.NewerPoint && (!r.plan.Same || !r.plan.lacksResults())
	groups := r.plan.groups()
	failures := make([]error, len(groups))
	_ = task.Each(groups, parallelRequests, func(i int, g coordinated.Group) error {
		_ = backoff.Retry(ctx, retry.For(stallMax), func() error {
			failures[i] = commit(ctx, client, g, overwrite)
			if !r.plan.Whole && coordinated.HasMembers(failures[i]) { // no fence makes them leave
				return nil
			}
			return failures[i]
		})
		return ctx.Err()
	})
	missed := &r.plan.report.Lost
	if r.plan.onlyUndeletes() {
		missed = &r.plan.report.Notes // the consumers of a deleted topic usually still run
	}
	for i, err := range failures {
		if coordinated.HasMembers(err) {
			addf(missed, "the offsets of group %.250q are not restored, as it has members, which may skip or repeat records; stop them, and %s", groups[i].Name, seekRemedy(groups[i]))
		} else if err != nil {
			return fmt.Errorf("group %q: %w", groups[i].Name, err)
		}
	}
	if overwrite && r.plan.Same && r.plan.source.Backup {
		if err := backoff.Retry(ctx, retry.For(stallMax), func() error { return r.deleteGroups(ctx, client) }); err != nil {
			return err
		}
	}
	if !r.plan.NewerPoint {
		return ctx.Err()
	}
	return backoff.Retry(ctx, retry.For(stallMax), func() error { return r.restoreTransactionalIDs(ctx, client) })
}

func (r *groupRestorer) restoreTransactionalIDs(ctx context.Context, client *kgo.Client) error {
	point := r.plan.source.Point
	imports, err := txnimport.Decode(point.Outcomes, len(point.TransactionalIDs))
	if err != nil || !r.plan.endedAtPoint() { // most points have no outcomes
		return coordinated.Register(ctx, client, point.TransactionalIDs)
	}
	ids := make([]coordinated.ImportedID, len(imports))
	for i, id := range point.TransactionalIDs {
		ids[i] = coordinated.ImportedID{ID: id, Import: imports[i]}
	}
	_, err = coordinated.ImportIDs(ctx, client, ids)
	return err
}

func (r *groupRestorer) deleteGroups(ctx context.Context, client *kgo.Client) error {
	here, err := coordinated.Groups(ctx, client)
	for _, g := range r.plan.obsoleteGroups(here) {
		g.RemoveMembers(ctx, client)
		if _, err := kadm.NewClient(client).DeleteGroup(ctx, g.Name); err != nil {
			addf(&r.plan.report.Notes, "group %.250q is kept, although the source no longer had it: %v", g.Name, err)
		}
	}
	return err
}

// groups returns the source's groups with their offsets in the restored topics.
func (pl *plan) groups() (groups []coordinated.Group) {
	topics := map[string]*topicPlan{}
	for _, t := range pl.topics {
		if t.deleted != nil && t.action != leave {
			for _, g := range pl.source.GroupsOf(t.TopicSpec) {
				groups = append(groups, g.Group)
			}
			continue
		}
		// At the point, its name may have been another topic's.
		if known := pl.source.Point.Topics; t.action != leave && (known == nil || known[t.ID] != nil) {
			topics[t.Name] = t
		}
	}
	for _, g := range pl.source.Groups {
		restored := coordinated.Group{Name: g.Name, Share: g.Share}
		for _, o := range g.Offsets {
			if t := topics[o.Topic]; t != nil && int(o.Partition) < len(t.partitions) {
				if job := t.partitions[o.Partition].refill; job != nil {
					o.Offset = min(o.Offset, int64(job.Next))
				}
				restored.Offsets = append(restored.Offsets, o)
			}
		}
		if len(restored.Offsets) > 0 {
			groups = append(groups, restored)
		}
	}
	return groups
}

// lacksResults reports whether the cluster lacks records from before the source's point.
func (pl *plan) lacksResults() bool {
	return slices.ContainsFunc(pl.topics, func(t *topicPlan) bool {
		return slices.ContainsFunc(t.partitions, func(p *partitionPlan) bool { return p.row.Problem != "" || !t.stored && p.row.NotUploaded > 0 })
	})
}

// seekRemedy names the offsets of g, which the operator can find nowhere else.
func seekRemedy(g coordinated.Group) string {
	tool := "sluice group seek"
	if g.Share {
		tool = "Kafka's alterShareGroupOffsets"
	}
	var seeks []string
	for _, o := range g.Offsets {
		addf(&seeks, "--topic %s:%d --to %d", o.Topic, o.Partition, o.Offset)
	}
	return "run " + tool + " with each of: " + strings.Join(seeks, ", ")
}

// obsoleteGroups returns those of an old copy's groups that the source no longer had, and that are not restored.
func (pl *plan) obsoleteGroups(here []coordinated.Group) []coordinated.Group {
	stored := map[string]bool{}
	for _, g := range pl.source.Groups {
		stored[g.Name] = true
	}
	for _, g := range pl.groups() {
		stored[g.Name] = true
	}
	return slices.DeleteFunc(here, func(g coordinated.Group) bool { return stored[g.Name] })
}

// commit stores the offsets of g. Unless overwrite is set, it leaves those that the group has.
func commit(ctx context.Context, client *kgo.Client, g coordinated.Group, overwrite bool) error {
	existing, err := coordinated.FetchAll(ctx, client, []coordinated.Group{g})
	if err != nil {
		return err
	}
	has := map[partition.ID]coordinated.Offset{}
	for _, o := range existing[0].Offsets {
		has[partition.ID{Topic: o.Topic, Index: o.Partition}] = o
	}
	g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o coordinated.Offset) bool {
		old, exists := has[partition.ID{Topic: o.Topic, Index: o.Partition}]
		return old == o || exists && !overwrite
	})
	if overwrite {
		return g.Overwrite(ctx, client)
	}
	return g.Commit(ctx, client)
}

// endedAtPoint reports whether the source wrote nothing after its point, and all of that is restored.
func (pl *plan) endedAtPoint() bool {
	differs := func(p *partitionPlan) bool { return !p.endKnown || p.reached > p.point.End || !isWhole(p.row) }
	return pl.Whole && pl.source.stops != nil && len(pl.report.Lost) == 0 && !slices.ContainsFunc(pl.topics, func(t *topicPlan) bool {
		return t.deleted == nil && slices.ContainsFunc(t.partitions, differs)
	})
}
