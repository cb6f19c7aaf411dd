package tiering

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/topologies/configs"
)

// view is an image of the metadata with the tier's objects decoded. It is never changed.
type view struct {
	*controller.Image
	state    state
	progress progress
	order    *order // of the restore that is in progress, or nil
	lineage  lineage.Lineage
	owned    []tiered.IncarnationID
}

// views caches the newest view.
type views struct {
	mu     sync.Mutex
	newest *view
}

// view returns the current view, by which the node's Tier is then configured.
func (e *env) view() *view {
	e.views.mu.Lock()
	defer e.views.mu.Unlock()
	if image := e.controller().Image(); e.views.newest == nil || e.views.newest.Image != image {
		v := &view{Image: image, state: stateOf(image), lineage: image.Lineage()}
		v.progress, _ = object[progress](image, progressName)
		v.order, _ = object[*order](image, orderName)
		v.owned = v.state.withOwnership(true)
		e.views.newest = v
		e.tier.Configure(e.settings(v))
	}
	return e.views.newest
}

// freshView has all changes that were made before the call.
func (e *env) freshView(ctx context.Context) (*view, error) {
	err := e.controller().CatchUp(ctx)
	return e.view(), err
}

// paused reports that the cluster must not change the store.
func (v *view) paused() bool { return v.Fence().Set() || v.order != nil && v.order.Whole }

// restoring reports whether a topic is being read back from the store.
func (v *view) restoring(id controller.TopicID) bool {
	_, ok := v.Object(controller.TierRestoringKind, id.Hex())
	return ok
}

// topicNamed finds a topic by the hex form of its id.
func (v *view) topicNamed(name string) (t *controller.Topic, valid bool) {
	id, err := hex.DecodeString(name)
	if err != nil || len(id) != len(controller.TopicID{}) {
		return nil, false
	}
	t, _ = v.TopicByID(controller.TopicID(id))
	return t, true
}

// usesStore reports whether the cluster needs a catalog.
func (v *view) usesStore() bool {
	return v.BackedUp() || len(v.Objects(controller.TierDeletedKind)) > 0 ||
		slices.ContainsFunc(v.Objects(controller.TierTopicKind), func(o controller.Object) bool {
			t, _ := v.topicNamed(o.Name)
			return t != nil
		})
}

// nodes are those that have to stop before the cluster counts as stopped.
func (v *view) nodes() (ids []int32) {
	for _, b := range v.Brokers {
		if b.State != controller.Gone {
			ids = append(ids, b.Node)
		}
	}
	return ids
}

func (v *view) hasTieredTopics() bool {
	return slices.ContainsFunc(v.Topics(), (*controller.Topic).Tiered)
}

// tombstones returns the deleted topics whose backup is still kept, also those that are being restored.
func (v *view) tombstones(grace time.Duration, now time.Time) (list []controller.DeletedTopic) {
	for _, o := range v.Objects(controller.TierDeletedKind) {
		var d controller.DeletedTopic
		if json.Unmarshal(o.Value, &d) != nil {
			continue
		}
		_, exists := v.TopicByID(d.ID)
		if !exists && now.Sub(time.UnixMilli(d.At)) < grace || exists && v.order != nil {
			list = append(list, d)
		}
	}
	return list
}

// branched reports that the nodes have begun a generation which was not compared with the store yet.
func (v *view) branched() bool {
	g := v.lineage.Current()
	return (g.Cause == lineage.Restore || g.Cause == lineage.Recovery) && !g.Takeover && g.ID != v.progress.Generation
}

// inherited returns the configs of a topic that sets none, where they are not the built-in defaults.
func (e *env) inherited(v *view) map[string]string {
	return v.Effective(&controller.Topic{}, e.Broker().Node(), e.Broker().Settings().Configs)
}

func (e *env) settings(v *view) tiered.Settings {
	b, image := e.Broker(), v.Image
	self := image.ResourceOf(b.Node())
	number := func(name string) int64 {
		c, _ := configs.Broker.Find(name)
		n, _ := strconv.ParseInt(strings.TrimSpace(image.Values(self, c, b.Node(), b.Settings().Configs)[0].Text), 10, 64) // checked when it was set
		return n
	}
	millis := func(name string) time.Duration {
		return time.Duration(min(number(name), math.MaxInt32)) * time.Millisecond
	}
	return tiered.Settings{
		Paused:       v.paused(),
		Incarnations: usable(stateOf(image).Incarnations),
		AllUpgraded:  image.Enabled(controller.FeatureTierMerge),
		CopyRate:     number("remote.log.manager.copy.max.bytes.per.second"), FetchRate: number("remote.log.manager.fetch.max.bytes.per.second"),
		FetchWait: millis("remote.fetch.max.wait.ms"), LookupTimeout: millis("remote.list.offsets.request.timeout.ms"),
	}
}

// inUse reports whether anybody has created a topic or deployed a topology.
func (v *view) inUse() bool {
	return len(v.Deployments()) > 0 || slices.ContainsFunc(v.Topics(), func(t *controller.Topic) bool { return inventory.RoleOf(t.Name) == inventory.Records })
}
