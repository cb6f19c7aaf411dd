package tiering

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
)

// purger deletes from the store what no partition is left to delete.
type purger struct {
	*env
	deleted    map[string]purge // by topic id
	partitions map[string]int   // of the ordered topics, when their removed partitions were purged
	version    int64            // of the state, when its incarnations were purged
}

// purge is the schedule for a deleted topic. It is purged repeatedly, as uploads may still arrive.
type purge struct{ first, next time.Time }

var errInUse = errors.New("it is in use again")

func (p *purger) pass(ctx context.Context, image *controller.Image, s state) error {
	owned := slices.DeleteFunc(slices.Clone(s.Incarnations), func(in incarnation) bool { return !in.Owned })
	for _, o := range image.Objects(controller.TierTopicKind) {
		var err error
		switch t, _ := topicNamed(image, o.Name); {
		case t == nil:
			err = p.deletedTopic(ctx, owned, o.Name)
		case t.KeepsOrder() && p.partitions[o.Name] != len(t.Partitions):
			err = p.removedPartitions(ctx, owned, t)
		}
		if err != nil {
			return err
		}
	}
	// A predecessor's catalog stays until this cluster has its own.
	if s.version == p.version || s.Restoring || s.Published != usesTier(image) {
		return nil
	}
	for _, in := range owned {
		if err := p.incarnation(ctx, s, in.ID); err != nil && !errors.Is(err, errInUse) {
			return err
		}
	}
	p.version = s.version
	return nil
}

// unless returns a check that fails if inUse holds for the controller's metadata. This node may have been deposed.
func (p *purger) unless(ctx context.Context, inUse func(*controller.Image) bool) func() error {
	return func() error {
		err := p.controller().CatchUp(ctx)
		if err == nil && inUse(p.controller().Image()) {
			return errInUse
		}
		return err
	}
}

func (p *purger) topic(ctx context.Context, in tiered.IncarnationID, name string) error {
	return p.tier.Purge(ctx, in.String()+"/"+name, p.unless(ctx, func(image *controller.Image) bool {
		t, _ := topicNamed(image, name)
		return t != nil
	}))
}

func (p *purger) deletedTopic(ctx context.Context, owned []incarnation, name string) error {
	schedule, now := p.deleted[name], time.Now()
	if now.Before(schedule.next) {
		return nil
	}
	for _, in := range owned {
		if err := p.topic(ctx, in.ID, name); err != nil {
			return err
		}
	}
	if schedule.first.IsZero() {
		schedule.first = now
	}
	if elapsed := now.Sub(schedule.first); elapsed < lateWrites {
		p.deleted[name] = purge{schedule.first, now.Add(min(elapsed+time.Second, lateWrites-elapsed))}
		return nil
	}
	delete(p.deleted, name)
	if s := stateOf(p.controller().Image()); s.Published { // an unmounted volume looks purged
		if err := p.checkStore(ctx, s.current().ID); err != nil {
			return err
		}
	}
	delete(p.partitions, name)
	return p.controller().AlterObjects(ctx,
		controller.ObjectChange{Kind: controller.TierTopicKind, Name: name}, controller.ObjectChange{Kind: controller.TierRestoredKind, Name: name})
}

func (p *purger) removedPartitions(ctx context.Context, owned []incarnation, t *controller.Topic) error {
	for _, in := range owned {
		dir := in.ID.String() + "/" + t.ID.Hex()
		list, err := p.tier.List(ctx, dir)
		for _, file := range list {
			if index, _ := strconv.Atoi(file.Name); index >= len(t.Partitions) && err == nil {
				err = p.tier.Purge(ctx, dir+"/"+file.Name, p.unless(ctx, func(image *controller.Image) bool {
					now, ok := image.TopicByID(t.ID)
					return ok && index < len(now.Partitions)
				}))
			}
		}
		if err != nil {
			return err
		}
	}
	p.partitions[t.ID.Hex()] = len(t.Partitions)
	return nil
}

// incarnation deletes the catalogs that describe no cluster, and a predecessor's topics that this one lacks.
func (p *purger) incarnation(ctx context.Context, s state, in tiered.IncarnationID) error {
	current := in == s.current().ID
	if current && s.Published {
		return nil
	}
	complete, partial, err := p.catalogs(ctx, in)
	if err == nil {
		err = p.unless(ctx, func(image *controller.Image) bool { return current && (usesTier(image) || stateOf(image).Restoring) })()
	}
	if err == nil {
		err = p.deleteCatalogs(ctx, append(complete, partial...))
	}
	if err != nil {
		return err
	}
	list, err := p.tier.List(ctx, in.String())
	if err == nil && len(list) == 0 {
		return p.tier.Delete(ctx, in.String())
	}
	for _, file := range list {
		if t, valid := topicNamed(p.controller().Image(), file.Name); valid && t == nil && !current && err == nil {
			err = p.topic(ctx, in, file.Name)
		}
	}
	return err
}
