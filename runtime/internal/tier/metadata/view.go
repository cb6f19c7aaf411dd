package metadata

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// View is an image of the metadata with the tier's objects decoded. It is never changed.
type View struct {
	*controller.Image
	State    State
	Progress Progress
	Order    *Order // of the restore that is in progress, or nil
	Lineage  lineage.Lineage
	Owned    []tierstore.IncarnationID
}

// Paused reports that the cluster must not change the store.
func (v *View) Paused() bool { return v.Fence().Set() || v.Order != nil && v.Order.Whole }

// Restoring reports whether a topic is being read back from the store.
func (v *View) Restoring(id controller.TopicID) bool {
	_, ok := v.Object(controller.TierRestoringKind, id.Hex())
	return ok
}

// TopicNamed finds a topic by the hex form of its id.
func (v *View) TopicNamed(name string) (t *controller.Topic, valid bool) {
	id, err := hex.DecodeString(name)
	if err != nil || len(id) != len(controller.TopicID{}) {
		return nil, false
	}
	t, _ = v.TopicByID(controller.TopicID(id))
	return t, true
}

// UsesStore reports whether the cluster needs a catalog.
func (v *View) UsesStore() bool {
	return v.BackedUp() || len(v.Objects(controller.TierDeletedKind)) > 0 ||
		slices.ContainsFunc(v.Objects(controller.TierTopicKind), func(o controller.Object) bool {
			t, _ := v.TopicNamed(o.Name)
			return t != nil
		})
}

// Nodes are those that have to stop before the cluster counts as stopped.
func (v *View) Nodes() (ids []int32) {
	for _, b := range v.Brokers {
		if b.State != controller.Gone {
			ids = append(ids, b.Node)
		}
	}
	return ids
}

// HasTieredTopics reports whether any topic has remote.storage.enable.
func (v *View) HasTieredTopics() bool {
	return slices.ContainsFunc(v.Topics(), (*controller.Topic).Tiered)
}

// Tombstones returns the deleted topics whose backup is still kept, also those that are being restored.
func (v *View) Tombstones(grace time.Duration, now time.Time) (list []controller.DeletedTopic) {
	for _, o := range v.Objects(controller.TierDeletedKind) {
		var d controller.DeletedTopic
		if json.Unmarshal(o.Value, &d) != nil {
			continue
		}
		_, exists := v.TopicByID(d.ID)
		if !exists && now.Sub(time.UnixMilli(d.At)) < grace || exists && v.Order != nil {
			list = append(list, d)
		}
	}
	return list
}

// Branched reports that the nodes have begun a generation which was not compared with the store yet.
func (v *View) Branched() bool {
	g := v.Lineage.Current()
	return (g.Cause == lineage.Restore || g.Cause == lineage.Recovery) && !g.Takeover && g.ID != v.Progress.Generation
}

// InUse reports whether anybody has created a topic or deployed a topology.
func (v *View) InUse() bool {
	return len(v.Deployments()) > 0 || slices.ContainsFunc(v.Topics(), func(t *controller.Topic) bool { return inventory.RoleOf(t.Name) == inventory.Records })
}

// Behind reports that the cluster is fenced until it has caught up with the store.
func (v *View) Behind() bool {
	return v.Fence().Kind == lineage.Restoring && v.Fence().By == ownership.ByTier
}

// Claim is what the cluster says of itself.
func (v *View) Claim() ownership.Claim {
	c := ownership.Claim{Lineage: v.Lineage, Standby: linkmeta.IsStandby(v.Image), Dir: v.State.Current().ID, Replaces: v.State.Replaces}
	if v.Fence().By == ownership.ByLink {
		c.Fence = v.Fence()
	}
	return c
}
