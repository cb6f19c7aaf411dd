package tiering

import (
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/period"
)

// groupsInterval is the most time between two looks at the groups' offsets.
const groupsInterval = time.Minute

// keeper does what concerns the whole cluster. Every node checks that it has the right store;
// the controller also writes the catalog and purges.
type keeper struct {
	*env
	checks, writes, purges retry
	checked                int64 // the version of the state

	// These are forgotten when the node stops being the controller.
	written written
	purger  *purger
}

func newKeeper(e *env, run *service.Run) *keeper {
	k := &keeper{env: e}
	k.checks.work = run.Work("finding the cluster in the store")
	k.writes.work = run.Work("writing the catalog")
	k.purges.work = run.Work("purging deleted topics")
	return k
}

// written is the catalog in the store.
type written struct {
	catalog
	image        *controller.Image
	keys         string
	groupsAt, at time.Time
}

func (k *keeper) pass(ctx context.Context) {
	image := k.controller().Image()
	if !image.Enabled(controller.FeatureTiering) {
		return
	}
	if k.checks.due() {
		k.checks.note(ctx, k.check(ctx), k.Log, "find the cluster in the store")
	}
	image = k.controller().Image()
	s := stateOf(image)
	if image.Controller != k.Broker().Node() || s.current().ID == 0 || uint64(s.current().ID) != k.writable.Load() {
		k.written, k.purger = written{}, nil
		k.writes.reset()
		k.purges.reset()
		return
	}
	if k.writes.due() {
		k.writes.note(ctx, k.publish(ctx, image, s), k.Log, "write the catalog")
	}
	if k.purger == nil {
		k.purger = &purger{env: k.env, deleted: map[string]purge{}, partitions: map[string]int{}}
	}
	if k.purges.due() && s.version == k.checked {
		k.purges.note(ctx, k.purger.pass(ctx, image, s), k.Log, "purge deleted topics")
	}
}

// check keeps a node whose --tier leads elsewhere from uploading: the others would delete
// their copies of records that they cannot read.
func (k *keeper) check(ctx context.Context) error {
	s, err := k.incarnate(ctx, 0)
	if err != nil {
		return err
	}
	id := s.current().ID
	k.writable.Store(uint64(id))
	if !s.Published {
		k.verified.Store(0)
	} else if k.verified.Load() != uint64(id) {
		if err := k.checkStore(ctx, id); err != nil {
			return err
		}
		k.verified.Store(uint64(id))
	}
	k.checked = s.version
	return nil
}

// topicNamed finds a topic by the hex form of its id.
func topicNamed(image *controller.Image, name string) (t *controller.Topic, valid bool) {
	id, err := hex.DecodeString(name)
	if err != nil || len(id) != len(controller.TopicID{}) {
		return nil, false
	}
	t, _ = image.TopicByID(controller.TopicID(id))
	return t, true
}

func usesTier(image *controller.Image) bool {
	return slices.ContainsFunc(image.Objects(controller.TierTopicKind), func(o controller.Object) bool {
		t, _ := topicNamed(image, o.Name)
		return t != nil
	})
}

// publish writes the catalog if it has changed.
func (k *keeper) publish(ctx context.Context, image *controller.Image, s state) error {
	if !usesTier(image) {
		k.written = written{}
		return k.setPublished(ctx, s, false)
	}
	if s.version != k.checked {
		return nil
	}
	next, groupsDue := k.written, time.Since(k.written.groupsAt) >= min(k.Interval, groupsInterval)
	if cipher := k.Disk.Cipher(); cipher != nil {
		next.keys = cipher.Wrapped().String()
	}
	if image == next.image && !groupsDue && next.keys == k.written.keys && s.Published {
		return nil
	}
	next.catalog, next.image = k.catalogOf(image), image
	next.Groups, next.HighWatermarks = k.written.Groups, k.written.HighWatermarks
	var stale error
	if groupsDue || !reflect.DeepEqual(next.Topics, k.written.Topics) { // a name may be another topic's now
		next.HighWatermarks = k.highWatermarks(ctx, next.Topics)
		groups, err := k.groups(ctx, image)
		switch stale = err; {
		case err == nil:
			next.Groups, next.groupsAt = groups, time.Now()
		case k.written.image == nil && s.Published:
			return err // the stored offsets are better than none
		}
	}
	rewriteDue := time.Since(next.at) > period.TierCatalog.Duration() // somebody may have deleted it
	period.TierCatalog.FiredOnceIf(rewriteDue && !next.at.IsZero(), next.at)
	if !s.Published || rewriteDue || next.keys != k.written.keys || !reflect.DeepEqual(next.catalog, k.written.catalog) {
		next.at = time.Now()
		if err := k.putCatalog(ctx, next.catalog, func() error { return k.mayPublish(ctx, s) }); err != nil {
			return err
		}
	}
	k.written = next
	return errors.Join(stale, k.setPublished(ctx, s, true))
}

// mayPublish keeps a deposed controller, or one that has lost its store, from replacing the catalog.
func (k *keeper) mayPublish(ctx context.Context, s state) error {
	if err := k.controller().CatchUp(ctx); err != nil {
		return err
	}
	switch {
	case !k.isController():
		return controller.ErrNotController
	case s.Published:
		return k.checkStore(ctx, s.current().ID)
	}
	return nil
}

func (k *keeper) setPublished(ctx context.Context, seen state, published bool) error {
	_, err := k.alter(ctx, func(s *state) bool {
		s.Published = published
		return s.version == seen.version && seen.Published != published
	})
	return err
}

func (k *keeper) describe(status *TierStatus) {
	for _, step := range []*retry{&k.checks, &k.writes, &k.purges} {
		if step.err() != nil {
			status.Failing++
		}
	}
	switch s := stateOf(k.controller().Image()); {
	case s.Restoring:
		status.warn("a restore from the tier is not complete; unless it is running, repeat sluice restore --from-tier")
	case len(s.borrowed()) > 0:
		status.warn("this cluster was restored, and deletes nothing that it found in the tier; once no other cluster uses that, see sluice restore --take-over-tier --dry-run")
	}
}
