package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/topologies/configs"
)

// topicRestorer creates, configures and deletes topics. One that is to be filled has a marker, and
// so takes no writes, from before it is created until releaseTopics.
type topicRestorer struct {
	plan     *plan
	progress *progress
	cluster  *metadata.Cluster
	peers    *peer.Client
	tier     *tierstore.Tier
	ends     logEnds
	backup   bool // this node has --tier-backup
}

// marker is the object of controller.TierRestoringKind. Partitions take it for that of a mirror.
type marker struct {
	linkapi.MirrorPolicy
	// Created says that the restore has created the topic, so it has nothing but a prefix of the store's records.
	Created bool `json:"created,omitempty"`
}

func markerOf(v *metadata.View, id controller.TopicID) (m marker) {
	o, _ := v.Object(controller.TierRestoringKind, id.Hex())
	_ = json.Unmarshal(o.Value, &m) // zero without one
	return m
}

func (r *topicRestorer) mark(ctx context.Context, id controller.TopicID, created bool) error {
	value := metadata.Encode(marker{linkapi.MirrorPolicy{State: linkapi.Mirroring}, created})
	return r.cluster.Controller().AlterObjects(ctx, controller.ObjectChange{Kind: controller.TierRestoringKind, Name: id.Hex(), Value: value})
}

// prepareTopics gives the cluster the source's topics, ready for their leaders to fill them.
func (r *topicRestorer) prepareTopics(ctx context.Context) error {
	r.progress.show("creating the topics", len(r.plan.partitions()))
	if err := r.deleteTopics(ctx); err != nil {
		return err
	}
	for _, t := range r.plan.topics {
		var err error
		switch here, exists := r.cluster.View().TopicByID(t.ID); {
		case t.action == leave || len(t.partitions) == 0:
		case !exists:
			if err = r.mark(ctx, t.ID, true); err == nil {
				err = r.createInPlace(ctx, t)
			}
		case t.action == keep:
			err = r.updateTopic(ctx, t, here)
		}
		// One topic that this cluster's settings forbid must not cost all others.
		if refused, ok := errors.AsType[*controller.Refusal](err); ok && !errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.action, t.partitions = leave, nil
			addf(&r.plan.report.Lost, "topic %s is not restored: %s", t.Name, refused.Why)
		} else if err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		r.progress.done.Add(int64(len(t.partitions)))
	}
	return nil
}

// deleteTopics deletes those that are replaced, and waits until no node has a log with an id that will be created.
func (r *topicRestorer) deleteTopics(ctx context.Context) error {
	plans := map[string]*topicPlan{}
	for _, t := range r.plan.topics {
		plans[t.Name] = t
	}
	for _, here := range r.plan.before.Topics() {
		t := plans[here.Name]
		gone := t == nil && r.plan.Same && !here.Internal && r.plan.sourceDeleted(here)
		switch {
		case gone && (!r.plan.source.Backup || r.plan.keepsRecords(here.Spec()) && !here.Tiered()): // this may be its only copy, and the reason for the restore
			addf(&r.plan.report.Notes, "topic %s is kept, although the source had deleted it", here.Name)
		case !gone && t == nil && r.plan.Same && r.plan.Newer && !here.Internal:
			addf(&r.plan.report.Notes, "topic %s is kept: only this cluster has it", here.Name)
		case gone, t != nil && t.action == replace:
			if gone {
				addf(&r.plan.report.Notes, "topic %s is deleted, as the source had deleted it", here.Name)
			} else if here.ID != t.ID && r.plan.keepsRecords(here.Spec()) {
				addf(&r.plan.report.Notes, "topic %s drops the records of these disks, as the source had deleted it and created it again. Within --tier-backup-grace, delete the new one, and pass --topics %s", here.Name, here.ID)
			}
			if err := r.deleteTopic(ctx, here); err != nil {
				return fmt.Errorf("delete the old topic %s: %w", here.Name, err)
			}
		}
	}
	q := peer.Request{CatchUp: true}
	for _, t := range r.plan.topics {
		if _, exists := r.cluster.View().TopicByID(t.ID); !exists && (t.action == create || t.action == replace) {
			q.Deleted = append(q.Deleted, t.ID)
		}
	}
	if len(q.Deleted) == 0 {
		return nil
	}
	return r.peers.AwaitAll(ctx, stallMax, peer.LeadersWait, q)
}

func (r *topicRestorer) deleteTopic(ctx context.Context, t *controller.Topic) error {
	if _, guarded := t.Configs[configs.RegistryGuard]; guarded {
		if err := r.setConfigs(ctx, t.Name, map[string]string{configs.RegistryGuard: "false"}, false); err != nil {
			return err
		}
	}
	return controller.FirstError(r.cluster.Controller().DeleteTopics(ctx, []controller.TopicRef{{ID: t.ID}}))
}

func (r *topicRestorer) setConfigs(ctx context.Context, topic string, values map[string]string, full bool) error {
	change := controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: topic}, Full: full}
	for name, value := range values {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &value})
	}
	return controller.FirstError(r.cluster.Controller().AlterConfigs(ctx, []controller.Alteration{change}, false))
}

func (r *topicRestorer) updateTopic(ctx context.Context, t *topicPlan, here *controller.Topic) error {
	if slices.ContainsFunc(t.partitions, func(p *partitionPlan) bool { return p.refill != nil }) {
		if err := r.mark(ctx, t.ID, false); err != nil {
			return err
		}
	}
	if r.plan.Newer && !maps.Equal(t.Configs, here.Spec().Configs) {
		if err := r.setConfigs(ctx, t.Name, t.Configs, true); err != nil {
			return err
		}
	}
	if int(t.Partitions) <= len(here.Partitions) {
		return nil
	}
	if len(here.Generations) > 0 { // a scaling that was under way here would forbid the next; the source's history follows
		if _, err := r.cluster.Controller().PutItems(ctx, []inventory.Item{{Kind: inventory.Scaling, Name: t.Name}}); err != nil {
			return err
		}
	}
	return controller.FirstError(r.cluster.Controller().CreatePartitions(ctx, []controller.MorePartitions{{Name: t.Name, Count: t.Partitions}}, false))
}

func (r *topicRestorer) createTopic(ctx context.Context, t *topicPlan) error {
	v := r.cluster.View()
	nodes := slices.DeleteFunc(slices.Clone(v.Brokers), func(b controller.Broker) bool { return b.ControllerOnly || b.State == controller.Gone })
	made := controller.NewTopic{Name: t.Name, ID: t.ID, Restored: true, Partitions: t.Partitions, Configs: map[string]*string{}}
	made.Factor = min(t.Replicas, int16(max(len(nodes), len(v.Founders))))
	// The old defaults go on the topic: these nodes' could expire its records, and their other topics keep theirs.
	here := r.cluster.Inherited(v)
	for _, c := range configs.Topic {
		value, own := t.Configs[c.Name]
		if !own {
			value = cmp.Or(r.plan.source.Defaults[c.Name], c.Default)
		}
		if c.Name == "cleanup.policy" && t.Tiered() && strings.Contains(value, "compact") {
			value = "delete"
		}
		if own || value != cmp.Or(here[c.Name], c.Default) {
			made.Configs[c.Name] = &value
		}
	}
	create := func() error {
		return controller.FirstError(r.cluster.Controller().CreateTopics(ctx, []controller.NewTopic{made}, false))
	}
	err := create()
	for errors.Is(err, kerr.InvalidReplicationFactor) && made.Factor > 1 { // some nodes were declared lost
		made.Factor--
		err = create()
	}
	if made.Factor < t.Replicas {
		addf(&r.plan.report.Notes, "topic %s has %d replicas instead of %d, for lack of nodes", t.Name, made.Factor, t.Replicas)
	}
	if t.Tiered() && errors.Is(err, kerr.InvalidConfig) { // the defaults had changed since the topic was checked
		addf(&r.plan.report.Notes, "topic %s has lost its local.retention.* and remote.copy.lag.*: %v", t.Name, err)
		maps.Copy(made.Configs, map[string]*string{"local.retention.ms": new("-2"), "local.retention.bytes": new("-2"), "remote.copy.lag.ms": new("0"), "remote.copy.lag.bytes": new("-1")})
		err = create()
	}
	return err
}

// releaseTopics makes the topics writable.
func (r *topicRestorer) releaseTopics(ctx context.Context) error {
	var changes []controller.ObjectChange
	for _, o := range r.cluster.View().Objects(controller.TierRestoringKind) {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	if r.plan.Whole {
		for _, d := range r.plan.source.Deleted {
			if err := r.cluster.Controller().AlterObjects(ctx, metadata.PutTombstone(d, 0)); err != nil { // one may fill a request
				return err
			}
		}
	}
	for _, t := range r.plan.topics {
		// Without a backup of its own, the cluster then still writes a catalog, by which other copies know of it.
		if r.plan.Whole && t.stored && t.action != leave && !r.backup {
			changes = append(changes, controller.ObjectChange{Kind: controller.TierTopicKind, Name: t.ID.Hex(), Value: metadata.Encode(true)})
		}
	}
	for some := range slices.Chunk(changes, 100) {
		if err := r.cluster.Controller().AlterObjects(ctx, some...); err != nil {
			return err
		}
	}
	_, _ = r.peers.AskAll(ctx, peer.ReportTimeout, peer.Request{CatchUp: true}) // a node that is late refuses clients a little longer
	return nil
}

// createInPlace creates t in the place of any other topic of its name, which clients may create at any time.
func (r *topicRestorer) createInPlace(ctx context.Context, t *topicPlan) (err error) {
	_ = backoff.Retry(ctx, retry.For(peer.LeadersWait), func() error {
		if here, exists := r.cluster.View().Topic(t.Name); exists && here.ID != t.ID {
			if err = r.deleteExisting(ctx, here); err != nil {
				return nil
			}
		}
		if err = r.createTopic(ctx, t); errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	return err
}

// deleteExisting stops the writes to a topic before it looks for records, so that it drops none unnoticed.
func (r *topicRestorer) deleteExisting(ctx context.Context, here *controller.Topic) error {
	if err := r.mark(ctx, here.ID, false); err != nil {
		return err
	}
	reports, err := r.peers.AskAll(ctx, peer.LeadersWait, peer.Request{CatchUp: true, Written: &here.ID})
	written := mayHaveRecords(ctx, r.ends, here) // also holds for a partition without a leader, of which no node may report
	for _, node := range reports {
		written = written || node.Written
	}
	switch {
	case written && !r.plan.mayDrop(here):
		err = topicExists(here.Name)
	case written:
		r.plan.noteDropped(here)
	}
	if err != nil {
		return errors.Join(err, r.cluster.Controller().AlterObjects(ctx, controller.ObjectChange{Kind: controller.TierRestoringKind, Name: here.ID.Hex()}))
	}
	return r.deleteTopic(ctx, here)
}

// dropReplacedTails deletes what a tiered topic has uploaded at its deletion, if another source's copy
// takes its place. A later restore would append those records to that copy.
func (r *topicRestorer) dropReplacedTails(ctx context.Context) error {
	for _, t := range r.plan.topics {
		d, _ := r.plan.before.DeletedTopic(t.ID)
		if r.plan.Whole || r.plan.Rehearse || !d.Tiered() || r.plan.source.In == r.plan.before.State.Current().ID || t.deleted != nil {
			continue
		}
		for index := range d.Logs {
			dir := fmt.Sprintf("%s/%s/%d%s", r.plan.before.State.Current().ID, t.ID.Hex(), index, tierstore.BackupSuffix)
			if err := r.tier.Purge(ctx, dir, ctx.Err); err != nil {
				return err
			}
		}
	}
	return nil
}
