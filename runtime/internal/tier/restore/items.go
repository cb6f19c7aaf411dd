package restore

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// itemRestorer puts the source's inventory into the metadata. Each step goes by what the cluster has by then.
type itemRestorer struct {
	plan     *plan
	progress *progress
	cluster  *metadata.Cluster
}

// restoreDefaults comes before the topics, which inherit them.
func (r *itemRestorer) restoreDefaults(ctx context.Context) error {
	changes := r.plan.itemChanges(catalog.Carried(r.cluster.View().Items(), r.plan.source.Backup), r.plan.items())
	_, err := r.cluster.Controller().PutItems(ctx, slices.DeleteFunc(changes, func(item inventory.Item) bool { return item.Kind != inventory.BrokerConfig }))
	return err // restoreItems reports refusals
}

func (r *itemRestorer) restoreItems(ctx context.Context) error {
	r.progress.show("restoring the metadata", 0)
	var changes []inventory.Item
	var refusals []error
	for _, item := range r.plan.itemChanges(catalog.Carried(r.cluster.View().Items(), r.plan.source.Backup), r.plan.items()) {
		if item.Value == nil && item.Kind != inventory.User && item.Kind != inventory.OffsetGaps { // see notePasswords; no user made the gaps
			addf(&r.plan.report.Notes, "%s %.250s is removed, as the source does not have it", item.Kind, item.Name)
		}
	}
	for range 2 { // an item may be refused because of one that a later one replaces
		var err error
		changes = r.plan.itemChanges(catalog.Carried(r.cluster.View().Items(), r.plan.source.Backup), r.plan.items())
		if refusals, err = r.cluster.Controller().PutItems(ctx, changes); err != nil || errors.Join(refusals...) == nil {
			return err
		}
	}
	for i, err := range refusals {
		if err != nil {
			addf(&r.plan.report.Lost, "%s %.250s is not restored: %v", changes[i].Kind, changes[i].Name, err)
		}
	}
	return nil
}

// raiseGrowthFloors passes each topic's gap on to the partitions that it may have lost.
func (r *itemRestorer) raiseGrowthFloors(ctx context.Context) error {
	var items []inventory.Item
	v := r.cluster.View()
	for _, t := range r.plan.topics {
		var widest int64
		for _, p := range t.partitions {
			if p.refill != nil { // otherwise its gap is that of a backup file, and counted
				widest = max(widest, p.row.Gap)
			}
		}
		items = append(items, v.RaisedGrowthFloor(t.ID, widest)...)
	}
	_, err := r.cluster.Controller().PutItems(ctx, items)
	return err
}

// items returns those of the source's items that are restored.
func (pl *plan) items() (items []inventory.Item) {
	if pl.Whole {
		return pl.source.Items
	}
	for _, t := range pl.topics {
		if t.action != create && t.action != replace {
			continue
		}
		if t.deleted != nil {
			items = append(items, t.deleted.Items()...)
		}
		for _, item := range pl.source.Items {
			var m linkapi.MirrorPolicy
			switch {
			case inventory.OfTopic(item.Kind) && item.Name == t.Name && t.deleted == nil:
				items = append(items, item)
			case item.Kind == linkapi.MirrorKind && item.Name == t.ID.String() && json.Unmarshal(item.Value, &m) == nil && m.State == linkapi.Promoted:
				items = append(items, item) // it hides what a failback has truncated
			}
		}
	}
	for _, g := range pl.groups() {
		at, found := slices.BinarySearchFunc(pl.source.Items, inventory.Item{Kind: inventory.GroupConfig, Name: g.Name}, inventory.Compare)
		if found && pl.before.Configs(controller.Resource{Kind: controller.GroupResource, Name: g.Name}) == nil {
			items = append(items, pl.source.Items[at])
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

// notePasswords notes the logins that the restore changes. Hashes are salted, so the same password may look different.
func (o *order) notePasswords(have, source []inventory.Item) {
	for _, item := range o.itemChanges(have, source) {
		switch _, exists := slices.BinarySearchFunc(have, item, inventory.Compare); {
		case item.Kind != inventory.User || !exists:
		case item.Value == nil:
			o.noteReplaced("%s is removed, as the source does not have that user", tierapi.PasswordOf(item.Name))
		default:
			o.noteReplaced("%s is replaced by the one that it had in the source", tierapi.PasswordOf(item.Name))
		}
	}
}

// noteTokens warns of what the source cannot know: a token that was expired after it was written.
func (pl *plan) noteTokens() {
	if slices.ContainsFunc(pl.items(), func(item inventory.Item) bool { return item.Kind == delegation.ObjectKind }) {
		addf(&pl.report.Notes, "delegation tokens are restored, also any that were expired by hand since the restore point; "+
			"keep them with the source's --delegation-token-key-file, or revoke all with a new key")
	}
}
