package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// purger deletes from the store what no partition is left to delete.
type purger struct {
	*Env
	deleted    map[string]purge           // by topic id
	partitions map[controller.TopicID]int // of the ordered topics, when their removed partitions were purged
	version    int64                      // of the state, when its incarnations were purged
}

func newPurger(e *Env) *purger {
	return &purger{Env: e, deleted: map[string]purge{}, partitions: map[controller.TopicID]int{}}
}

// purge is the schedule for a deleted topic. It is purged repeatedly, as uploads may still arrive.
type purge struct{ first, next time.Time }

// after returns the schedule after a purge, and whether that was the last.
func (p purge) after(now time.Time) (_ purge, last bool) {
	p.first = cmp.Or(p.first, now)
	elapsed := now.Sub(p.first)
	p.next = now.Add(min(elapsed+time.Second, retry.LateWrites-elapsed))
	return p, elapsed >= retry.LateWrites
}

var errInUse = errors.New("it is in use again")

// needs reports whether the files of a topic, by the hex form of its id, must stay.
func needs(v *metadata.View, name string, grace time.Duration, now time.Time) bool {
	if t, valid := v.TopicNamed(name); t != nil || !valid || v.Order != nil {
		return true
	}
	var d struct{ At int64 } // of a controller.DeletedTopic
	o, kept := v.Object(controller.TierDeletedKind, name)
	return kept && json.Unmarshal(o.Value, &d) == nil && now.Sub(time.UnixMilli(d.At)) < grace
}

func (p *purger) pass(ctx context.Context, v *metadata.View) error {
	for _, o := range slices.Concat(v.Objects(controller.TierTopicKind), v.Objects(controller.TierDeletedKind)) {
		var err error
		if t, _ := v.TopicNamed(o.Name); t == nil {
			err = p.deletedTopic(ctx, v, o.Name)
		} else if o.Kind == controller.TierDeletedKind { // it is back
			err = p.Cluster.Controller().AlterObjects(ctx, controller.ObjectChange{Kind: o.Kind, Name: o.Name, IfVersion: o.Version})
		}
		if err != nil {
			return err
		}
	}
	for _, t := range v.Topics() {
		if t.KeepsOrder() && v.State.Published && p.partitions[t.ID] != len(t.Partitions) {
			if err := p.removedPartitions(ctx, v, t); err != nil {
				return err
			}
		}
	}
	if _, dropped := v.Object(controller.TierKind, metadata.DroppedName); dropped {
		return p.droppedBackup(ctx, v)
	}
	// A predecessor's catalog stays until this cluster has its own.
	if v.State.Version == p.version || v.State.Restoring || v.State.Published != v.UsesStore() {
		return nil
	}
	if err := p.Guard.Confirm(ctx, nil); err != nil {
		return err
	}
	for _, in := range v.Owned {
		if err := p.incarnation(ctx, v, in); err != nil && !errors.Is(err, errInUse) {
			return err
		}
	}
	p.version = v.State.Version
	return nil
}

// unless returns a check that fails if inUse holds for the controller's metadata. This node may have been deposed.
func (p *purger) unless(ctx context.Context, inUse func(*metadata.View) bool) func() error {
	return func() error {
		v, err := p.Cluster.FreshView(ctx)
		if err == nil && (v.Paused() || inUse(v)) {
			return errInUse
		}
		return err
	}
}

func (p *purger) topic(ctx context.Context, in tierstore.IncarnationID, name string) error {
	return p.Tier.Purge(ctx, in.String()+"/"+name, p.unless(ctx, func(v *metadata.View) bool { return needs(v, name, p.Cluster.Grace(v), time.Now()) }))
}

func (p *purger) deletedTopic(ctx context.Context, v *metadata.View, name string) error {
	now := time.Now()
	if now.Before(p.deleted[name].next) || needs(v, name, p.Cluster.Grace(v), now) {
		return nil
	}
	if err := p.Guard.Confirm(ctx, nil); err != nil { // an unmounted volume looks purged
		return err
	}
	for _, in := range v.Owned {
		if err := p.topic(ctx, in, name); err != nil {
			return err
		}
	}
	schedule, last := p.deleted[name].after(now)
	_, kept := v.Object(controller.TierDeletedKind, name)
	period.BackupGrace.FiredIf(kept && p.deleted[name].first.IsZero())
	if !last {
		p.deleted[name] = schedule
		return nil
	}
	delete(p.deleted, name)
	var changes []controller.ObjectChange
	for _, kind := range []controller.ObjectKind{controller.TierTopicKind, controller.TierRestoredKind, controller.TierDeletedKind} {
		changes = append(changes, controller.ObjectChange{Kind: kind, Name: name})
	}
	return p.Cluster.Controller().AlterObjects(ctx, changes...)
}

// partitionDirs purges the directories of a topic's partitions, except while they are in use.
func (p *purger) partitionDirs(ctx context.Context, v *metadata.View, id controller.TopicID, inUse func(v *metadata.View, index int, backup bool) bool) error {
	for _, in := range v.Owned {
		dir := in.String() + "/" + id.Hex()
		list, err := p.Tier.List(ctx, dir)
		for _, file := range list {
			number, backup := strings.CutSuffix(file.Name, tierstore.BackupSuffix)
			if index, _ := strconv.Atoi(number); err == nil && !inUse(v, index, backup) {
				err = p.Tier.Purge(ctx, dir+"/"+file.Name, p.unless(ctx, func(v *metadata.View) bool { return inUse(v, index, backup) }))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *purger) removedPartitions(ctx context.Context, v *metadata.View, t *controller.Topic) error {
	err := p.partitionDirs(ctx, v, t.ID, func(v *metadata.View, index int, _ bool) bool {
		now, ok := v.TopicByID(t.ID)
		return !ok || index < len(now.Partitions)
	})
	if err == nil {
		maps.DeleteFunc(p.partitions, func(id controller.TopicID, _ int) bool {
			_, exists := v.TopicByID(id)
			return !exists
		})
		p.partitions[t.ID] = len(t.Partitions)
	}
	return err
}

func (p *purger) droppedBackup(ctx context.Context, v *metadata.View) error {
	for _, t := range v.Topics() {
		if err := p.partitionDirs(ctx, v, t.ID, func(v *metadata.View, _ int, backup bool) bool { return !backup || v.BackedUp() }); err != nil {
			return err
		}
	}
	return p.Cluster.Controller().AlterObjects(ctx, metadata.Remove(metadata.DroppedName))
}

// incarnation deletes the catalogs that describe no cluster, and a predecessor's topics that this one lacks.
func (p *purger) incarnation(ctx context.Context, v *metadata.View, in tierstore.IncarnationID) error {
	current := in == v.State.Current().ID
	if current && v.State.Published {
		return nil
	}
	if err := p.Catalogs.Delete(ctx, in, p.unless(ctx, func(v *metadata.View) bool { return current && v.UsesStore() })); err != nil {
		return err
	}
	list, err := p.Tier.List(ctx, in.String())
	if err == nil && len(list) == 0 {
		return p.Tier.Delete(ctx, in.String())
	}
	for _, file := range list {
		if err == nil && !current && !needs(v, file.Name, p.Cluster.Grace(v), time.Now()) {
			err = p.topic(ctx, in, file.Name)
		}
	}
	return err
}
