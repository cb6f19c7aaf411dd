package restore

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// plan is what one attempt at a restore knows and has decided. Its methods make no request.
// It belongs to the attempt's goroutine, which may lend a partitionPlan to another.
type plan struct {
	order
	before       *metadata.View // when the attempt began
	automatic    bool           // no command has asked for it
	source       source
	topics       []*topicPlan
	report       tierapi.TierRestored
	hasChosenGap func() bool // see broker.HasChosenGap
}

// order has the decisions that the metadata keeps for the next attempt.
type order metadata.Order

// decide fills in the order for a restore of all of s. occupied says that the cluster has work of its own.
func (o *order) decide(v *metadata.View, s *source, occupied bool) {
	ours := s.In == v.State.Current().ID || slices.Contains(v.State.Replaces, s.In)
	o.Same = s.Cluster == v.ClusterID || v.Claim().SameSite(s.claim)
	o.Whole = o.Same || !occupied
	switch {
	case !o.Whole:
		return
	case !ours:
		o.Newer, o.NewerPoint = true, true
	case s.Unsequenced():
		o.Newer = s.Written.After(v.Lineage.Current().Branch)
		o.NewerPoint = o.Newer
	default:
		o.Newer, o.NewerPoint = s.Sequence > v.Progress.Sequence, s.Point.Sequence > v.Progress.Sequence
	}
	// The nodes' generation will do only if it descends from the newest that there is.
	if !v.Branched() || v.Lineage.Compare(s.Lineage) != lineage.Descendant {
		o.Generation = rand.Text()
	}
}

// goesBack says how a restore of s would put older state in the place of newer, or "".
func (o *order) goesBack(v *metadata.View, s *source) string {
	switch later := s.successors(); {
	case !o.Whole:
	case len(later) > 0:
		return fmt.Sprintf("the tier has later generations than that in %s: %s", s.In, describeClusters(later))
	case o.Same && o.Newer && !s.descendsFrom(v):
		return fmt.Sprintf("%s in %s branched off before this cluster's %s, whose settings it would replace", s.Lineage.Current(), s.In, v.Lineage.Current())
	}
	return ""
}

func (o *order) noteDropped(here *controller.Topic) {
	o.noteReplaced("topic %s is replaced: the records that this cluster had in it are deleted", here.Name)
}

func (o *order) noteReplaced(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	switch {
	case slices.Contains(o.Replaced, note):
	case len(o.Replaced) < replacedMax:
		o.Replaced = append(o.Replaced, note)
	case len(o.Replaced) == replacedMax:
		o.Replaced = append(o.Replaced, "more topics or passwords are replaced than this report can name")
	}
}

const (
	replaceRemedy = "--replace-existing deletes each topic here that has the name of a restored one, with its records, and keeps the others. " +
		"To save such records first, stop their producers, and use sluice topic consume --exit"
	// replacedMax bounds order.Replaced.
	replacedMax = 500
)

// names reports whether the request names a topic.
func (pl *plan) names(t controller.TopicSpec) bool {
	return slices.Contains(pl.Topics, t.Name) || slices.Contains(pl.Topics, t.ID.String())
}

func (pl *plan) partitions() (all []*partitionPlan) {
	for _, t := range pl.topics {
		all = append(all, t.partitions...)
	}
	return all
}

// catchesUp reports whether the cluster may be an old copy of one in the store.
func (pl *plan) catchesUp() bool {
	f := pl.before.Fence()
	return f.By == ownership.ByTier && f.Kind != lineage.Rehearsal || f.Kind == lineage.Rehearsal && pl.before.Branched()
}

// displaces reports whether this attempt is about to make a new claim.
func (pl *plan) displaces() bool {
	claimed := pl.before.Order != nil && clusterIn(pl.source.family, pl.before.State.Current().ID).Dir != 0
	return pl.Whole && !pl.Rehearse && !pl.DryRun && !claimed
}

// finalFence is what the cluster has when the restore is done.
func (pl *plan) finalFence() lineage.Fence {
	switch f := pl.before.Fence(); {
	case f.Kind == lineage.Rehearsal:
		return f
	case pl.Rehearse:
		return guard.Fence(lineage.Rehearsal, "this cluster is a rehearsal of a restore from %s: it runs no topologies, and changes neither the tier nor hosts", pl.Source)
	}
	return lineage.Fence{}
}

// successorFence is what the restored cluster gets if another site has become the primary.
func (pl *plan) successorFence() lineage.Fence {
	if !pl.Whole {
		return lineage.Fence{}
	}
	c := pl.source.claim
	c.Lineage = pl.source.Lineage
	if pl.Generation == "" {
		c.Lineage = pl.before.Lineage
	}
	return c.SuccessorFence(pl.source.claims)
}

// onlyUndeletes reports whether the request names deleted topics, and no others.
func (pl *plan) onlyUndeletes() bool {
	return len(pl.Topics) > 0 && !slices.ContainsFunc(pl.topics, func(t *topicPlan) bool { return t.deleted == nil })
}

// sourceDeleted reports that a topic which the source lacks was in one of its earlier catalogs.
func (pl *plan) sourceDeleted(t *controller.Topic) bool {
	return pl.Newer && pl.source.descendsFrom(pl.before) && (t.Partitions[0].Created < pl.before.Progress.Epoch ||
		slices.ContainsFunc(pl.source.Deleted, func(d controller.DeletedTopic) bool { return d.ID == t.ID }))
}

// isMirror reports whether a link will own a topic after the restore.
func (pl *plan) isMirror(id controller.TopicID) bool {
	o, _ := pl.before.Object(linkapi.MirrorKind, id.String())
	at, found := slices.BinarySearchFunc(pl.source.Items, inventory.Item{Kind: linkapi.MirrorKind, Name: id.String()}, inventory.Compare)
	if found && pl.Newer {
		o.Value = pl.source.Items[at].Value
	}
	var m linkapi.MirrorPolicy
	return json.Unmarshal(o.Value, &m) == nil && m.State != linkapi.Promoted
}

// mayDrop reports whether a topic gives way to the source's of that name, whatever records it has.
func (pl *plan) mayDrop(here *controller.Topic) bool {
	role := inventory.RoleOf(here.Name)
	// On empty nodes, the registry and agents begin their topics unasked.
	derived := pl.Whole && !pl.Same && (role == inventory.Schemas || role == inventory.Positions)
	return pl.ReplaceExisting || derived
}

// inUse refuses to restore a whole cluster over what occupiedBy has found.
func (pl *plan) inUse(occupant string) error {
	if len(pl.before.Deployments()) > 0 {
		return tierapi.Refusal("this cluster is in use: it has %s. Restore into empty nodes, or choose --topics and --source", occupant)
	}
	return tierapi.Refusal("this cluster is in use: it has %s. Restore into empty nodes, or choose --topics and --source. If clients have only connected too early, %s", occupant, replaceRemedy)
}

func topicExists(name string) error {
	if inventory.RoleOf(name) != inventory.Records {
		return tierapi.Refusal("topic %s exists already, with this cluster's own state. Restore into empty nodes, or keep it with --accept-loss", name)
	}
	return tierapi.Refusal("topic %s exists already, with other records; a client may have created it. %s", name, replaceRemedy)
}
