package tiering

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/delegation"
)

// items returns those of the source's items that are restored.
func (r *restorer) items() (items []inventory.Item) {
	if r.Whole {
		return r.source.Items
	}
	for _, t := range r.topics {
		if t.action != create && t.action != replace {
			continue
		}
		if t.deleted != nil {
			items = append(items, t.deleted.Items()...)
		}
		for _, item := range r.source.Items {
			var m linkapi.MirrorPolicy
			switch {
			case inventory.OfTopic(item.Kind) && item.Name == t.Name && t.deleted == nil:
				items = append(items, item)
			case item.Kind == linkapi.MirrorKind && item.Name == t.ID.String() && json.Unmarshal(item.Value, &m) == nil && m.State == linkapi.Promoted:
				items = append(items, item) // it hides what a failback has cut
			}
		}
	}
	for _, g := range r.groups() {
		at, found := slices.BinarySearchFunc(r.source.Items, inventory.Item{Kind: inventory.GroupConfig, Name: g.Name}, inventory.Compare)
		if found && r.before.Configs(controller.Resource{Kind: controller.GroupResource, Name: g.Name}) == nil {
			items = append(items, r.source.Items[at])
		}
	}
	slices.SortFunc(items, inventory.Compare)
	return items
}

// itemChanges returns what brings the items that a cluster has up to those of the source.
func (o *order) itemChanges(have, source []inventory.Item) []inventory.Item {
	puts, deletions := inventory.Diff(have, source)
	switch {
	case !o.Same: // what empty nodes have is theirs, such as the user who runs the restore
		return puts
	case !o.Newer:
		return nil
	}
	deletions = slices.DeleteFunc(deletions, func(item inventory.Item) bool { return inventory.OnlyRises(item.Kind) }) // they go only with their topic
	// An agent may have moved from a topology that is gone to one that is new.
	undeploys := func(item inventory.Item) bool { return item.Kind == inventory.Topology }
	first := slices.DeleteFunc(slices.Clone(deletions), func(item inventory.Item) bool { return !undeploys(item) })
	return slices.Concat(first, puts, slices.DeleteFunc(deletions, undeploys))
}

// noteTokens warns of what the source cannot know: a token that was expired after it was written.
func (r *restorer) noteTokens() {
	if slices.ContainsFunc(r.items(), func(item inventory.Item) bool { return item.Kind == delegation.ObjectKind }) {
		addf(&r.report.Notes, "delegation tokens are restored, also any that were expired by hand since the restore point; "+
			"keep them with the source's --delegation-token-key-file, or revoke all with a new key")
	}
}

// restoreDefaults comes before the topics, which inherit them.
func (r *restorer) restoreDefaults(ctx context.Context) error {
	changes := r.itemChanges(carried(r.view().Items(), r.source.Backup), r.items())
	_, err := r.controller().PutItems(ctx, slices.DeleteFunc(changes, func(item inventory.Item) bool { return item.Kind != inventory.BrokerConfig }))
	return err // restoreItems reports refusals
}

func (r *restorer) restoreItems(ctx context.Context) error {
	r.show("restoring the metadata", 0)
	var changes []inventory.Item
	var refusals []error
	for _, item := range r.itemChanges(carried(r.view().Items(), r.source.Backup), r.items()) {
		if item.Value == nil && item.Kind != inventory.User && item.Kind != inventory.OffsetGaps { // see notePasswords; no user made the gaps
			addf(&r.report.Notes, "%s %.250s is removed, as the source does not have it", item.Kind, item.Name)
		}
	}
	for range 2 { // an item may be refused because of one that a later one replaces
		var err error
		changes = r.itemChanges(carried(r.view().Items(), r.source.Backup), r.items())
		if refusals, err = r.controller().PutItems(ctx, changes); err != nil || errors.Join(refusals...) == nil {
			return err
		}
	}
	for i, err := range refusals {
		if err != nil {
			addf(&r.report.Lost, "%s %.250s is not restored: %v", changes[i].Kind, changes[i].Name, err)
		}
	}
	return nil
}

// groups returns the source's groups with their offsets in the restored topics.
func (r *restorer) groups() (groups []coordinated.Group) {
	topics := map[string]*topicPlan{}
	for _, t := range r.topics {
		if t.deleted != nil && t.action != leave {
			for _, g := range r.source.GroupsOf(t.TopicSpec) {
				groups = append(groups, g.Group)
			}
			continue
		}
		// At the point, its name may have been another topic's.
		if known := r.source.Point.Topics; t.action != leave && (known == nil || known[t.ID] != nil) {
			topics[t.Name] = t
		}
	}
	for _, g := range r.source.Groups {
		restored := coordinated.Group{Name: g.Name, Share: g.Share}
		for _, o := range g.Offsets {
			if t := topics[o.Topic]; t != nil && int(o.Partition) < len(t.parts) {
				if job := t.parts[o.Partition].refill; job != nil {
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
func (r *restorer) lacksResults() bool {
	return slices.ContainsFunc(r.topics, func(t *topicPlan) bool {
		return slices.ContainsFunc(t.parts, func(p *partitionPlan) bool { return p.row.Problem != "" || !t.stored && p.row.NotUploaded > 0 })
	})
}

func (r *restorer) restoreGroups(ctx context.Context) error {
	r.show("restoring the groups' offsets", 0)
	client, err := r.Client(kgo.ClientID("sluice-tier"))
	if err != nil {
		return err
	}
	defer client.Close()
	// An old copy keeps its own offsets if the source's would skip input whose results are lost.
	overwrite := r.NewerPoint && (!r.Same || !r.lacksResults())
	groups := r.groups()
	failures := make([]error, len(groups))
	_ = task.Each(groups, parallelPartitions, func(i int, g coordinated.Group) error {
		_ = persist(ctx, stallMax, func() error {
			failures[i] = commit(ctx, client, g, overwrite)
			if !r.Whole && coordinated.HasMembers(failures[i]) { // no fence makes them leave
				return nil
			}
			return failures[i]
		})
		return ctx.Err()
	})
	missed := &r.report.Lost
	if r.onlyUndeletes() {
		missed = &r.report.Notes // the consumers of a deleted topic usually still run
	}
	for i, err := range failures {
		if coordinated.HasMembers(err) {
			addf(missed, "the offsets of group %.250q are not restored, as it has members, which may skip or repeat records; stop them, and %s", groups[i].Name, seekRemedy(groups[i]))
		} else if err != nil {
			return fmt.Errorf("group %q: %w", groups[i].Name, err)
		}
	}
	if overwrite && r.Same && r.source.Backup {
		if err := persist(ctx, stallMax, func() error { return r.deleteGroups(ctx, client) }); err != nil {
			return err
		}
	}
	if !r.NewerPoint {
		return ctx.Err()
	}
	return persist(ctx, stallMax, func() error { return r.restoreTransactionalIDs(ctx, client) })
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
func (r *restorer) obsoleteGroups(here []coordinated.Group) []coordinated.Group {
	stored := map[string]bool{}
	for _, g := range r.source.Groups {
		stored[g.Name] = true
	}
	for _, g := range r.groups() {
		stored[g.Name] = true
	}
	return slices.DeleteFunc(here, func(g coordinated.Group) bool { return stored[g.Name] })
}

func (r *restorer) deleteGroups(ctx context.Context, client *kgo.Client) error {
	here, err := coordinated.Groups(ctx, client)
	for _, g := range r.obsoleteGroups(here) {
		g.RemoveMembers(ctx, client)
		if _, err := kadm.NewClient(client).DeleteGroup(ctx, g.Name); err != nil {
			addf(&r.report.Notes, "group %.250q is kept, although the source no longer had it: %v", g.Name, err)
		}
	}
	return err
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
