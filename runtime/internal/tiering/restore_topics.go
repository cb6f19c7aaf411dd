package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
	"github.com/sluicehq/sluice/topologies/configs"
)

// marker is the object of controller.TierRestoringKind. Partitions take it for that of a mirror.
type marker struct {
	linkapi.MirrorPolicy
	// Created says that the restore has created the topic, so it has nothing but a prefix of the store's records.
	Created bool `json:"created,omitempty"`
}

func (v *view) marker(id controller.TopicID) (m marker) {
	o, _ := v.Object(controller.TierRestoringKind, id.Hex())
	_ = json.Unmarshal(o.Value, &m) // zero without one
	return m
}

func (r *restorer) mark(ctx context.Context, id controller.TopicID, created bool) error {
	value := encode(marker{linkapi.MirrorPolicy{State: linkapi.Mirroring}, created})
	return r.controller().AlterObjects(ctx, controller.ObjectChange{Kind: controller.TierRestoringKind, Name: id.Hex(), Value: value})
}

// prepareTopics gives the cluster the source's topics, ready for their leaders to fill them.
func (r *restorer) prepareTopics(ctx context.Context) error {
	r.show("creating the topics", len(r.partitions()))
	if err := r.deleteTopics(ctx); err != nil {
		return err
	}
	for _, t := range r.topics {
		var err error
		switch here, exists := r.view().TopicByID(t.ID); {
		case t.action == leave || len(t.parts) == 0:
		case !exists:
			if err = r.mark(ctx, t.ID, true); err == nil {
				err = r.createInPlace(ctx, t)
			}
		case t.action == keep:
			err = r.updateTopic(ctx, t, here)
		}
		// One topic that this cluster's settings forbid must not cost all others.
		if refused, ok := errors.AsType[*controller.Refusal](err); ok && !errors.Is(err, kerr.TopicAlreadyExists) && !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.action, t.parts = leave, nil
			addf(&r.report.Lost, "topic %s is not restored: %s", t.Name, refused.Why)
		} else if err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		r.done.Add(int64(len(t.parts)))
	}
	return nil
}

// deleteTopics deletes those that are replaced, and waits until no node has a log with an id that will be created.
func (r *restorer) deleteTopics(ctx context.Context) error {
	plans := map[string]*topicPlan{}
	for _, t := range r.topics {
		plans[t.Name] = t
	}
	for _, here := range r.before.Topics() {
		t := plans[here.Name]
		gone := t == nil && r.Same && !here.Internal && r.sourceDeleted(here)
		switch {
		case gone && (!r.source.Backup || r.keepsRecords(here.Spec()) && !here.Tiered()): // this may be its only copy, and the reason for the restore
			addf(&r.report.Notes, "topic %s is kept, although the source had deleted it", here.Name)
		case !gone && t == nil && r.Same && r.Newer && !here.Internal:
			addf(&r.report.Notes, "topic %s is kept: only this cluster has it", here.Name)
		case gone, t != nil && t.action == replace:
			if gone {
				addf(&r.report.Notes, "topic %s is deleted, as the source had deleted it", here.Name)
			} else if here.ID != t.ID && r.keepsRecords(here.Spec()) {
				addf(&r.report.Notes, "topic %s drops the records of these disks, as the source had deleted it and created it again. Within --tier-backup-grace, delete the new one, and pass --topics %s", here.Name, here.ID)
			}
			if err := r.deleteTopic(ctx, here); err != nil {
				return fmt.Errorf("delete the old topic %s: %w", here.Name, err)
			}
		}
	}
	q := PeerRequest{CatchUp: true}
	for _, t := range r.topics {
		if _, exists := r.view().TopicByID(t.ID); !exists && (t.action == create || t.action == replace) {
			q.Deleted = append(q.Deleted, t.ID)
		}
	}
	if len(q.Deleted) == 0 {
		return nil
	}
	return r.awaitAll(ctx, stallMax, leadersWait, q)
}

func (r *restorer) deleteTopic(ctx context.Context, t *controller.Topic) error {
	if _, guarded := t.Configs[configs.RegistryGuard]; guarded {
		if err := r.setConfigs(ctx, t.Name, map[string]string{configs.RegistryGuard: "false"}, false); err != nil {
			return err
		}
	}
	return controller.FirstError(r.controller().DeleteTopics(ctx, []controller.TopicRef{{ID: t.ID}}))
}

func (r *restorer) setConfigs(ctx context.Context, topic string, values map[string]string, full bool) error {
	change := controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: topic}, Full: full}
	for name, value := range values {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &value})
	}
	return controller.FirstError(r.controller().AlterConfigs(ctx, []controller.Alteration{change}, false))
}

func (r *restorer) updateTopic(ctx context.Context, t *topicPlan, here *controller.Topic) error {
	if slices.ContainsFunc(t.parts, func(p *partitionPlan) bool { return p.refill != nil }) {
		if err := r.mark(ctx, t.ID, false); err != nil {
			return err
		}
	}
	if r.Newer && !maps.Equal(t.Configs, here.Spec().Configs) {
		if err := r.setConfigs(ctx, t.Name, t.Configs, true); err != nil {
			return err
		}
	}
	if int(t.Partitions) <= len(here.Partitions) {
		return nil
	}
	if len(here.Generations) > 0 { // a scaling that was under way here would forbid the next; the source's history follows
		if _, err := r.controller().PutItems(ctx, []inventory.Item{{Kind: inventory.Scaling, Name: t.Name}}); err != nil {
			return err
		}
	}
	return controller.FirstError(r.controller().CreatePartitions(ctx, []controller.MorePartitions{{Name: t.Name, Count: t.Partitions}}, false))
}

func (r *restorer) createTopic(ctx context.Context, t *topicPlan) error {
	v := r.view()
	nodes := slices.DeleteFunc(slices.Clone(v.Brokers), func(b controller.Broker) bool { return b.ControllerOnly || b.State == controller.Gone })
	made := controller.NewTopic{Name: t.Name, ID: t.ID, Restored: true, Partitions: t.Partitions, Configs: map[string]*string{}}
	made.Factor = min(t.Replicas, int16(max(len(nodes), len(v.Founders))))
	// The old defaults go on the topic: these nodes' could expire its records, and their other topics keep theirs.
	here := r.inherited(v)
	for _, c := range configs.Topic {
		value, own := t.Configs[c.Name]
		if !own {
			value = cmp.Or(r.source.Defaults[c.Name], c.Default)
		}
		if c.Name == "cleanup.policy" && t.Tiered() && strings.Contains(value, "compact") {
			value = "delete"
		}
		if own || value != cmp.Or(here[c.Name], c.Default) {
			made.Configs[c.Name] = &value
		}
	}
	create := func() error {
		return controller.FirstError(r.controller().CreateTopics(ctx, []controller.NewTopic{made}, false))
	}
	err := create()
	for errors.Is(err, kerr.InvalidReplicationFactor) && made.Factor > 1 { // some nodes were declared lost
		made.Factor--
		err = create()
	}
	if made.Factor < t.Replicas {
		addf(&r.report.Notes, "topic %s has %d replicas instead of %d, for lack of nodes", t.Name, made.Factor, t.Replicas)
	}
	if t.Tiered() && errors.Is(err, kerr.InvalidConfig) { // the defaults had changed since the topic was checked
		addf(&r.report.Notes, "topic %s has lost its local.retention.* and remote.copy.lag.*: %v", t.Name, err)
		maps.Copy(made.Configs, map[string]*string{"local.retention.ms": new("-2"), "local.retention.bytes": new("-2"), "remote.copy.lag.ms": new("0"), "remote.copy.lag.bytes": new("-1")})
		err = create()
	}
	return err
}

func (r *restorer) refillTopics(ctx context.Context) error {
	return r.runRefills(ctx, "copying the records", r.partitions())
}

// runRefills asks the leaders until each has done its refill.
func (r *restorer) runRefills(ctx context.Context, step string, parts []*partitionPlan) error {
	waiting, ends := map[place]*partitionPlan{}, map[place]record.Offset{}
	for _, p := range parts {
		if p.refill != nil {
			waiting[p.place] = p
		}
	}
	r.show(step, len(waiting))
	for movedAt := time.Now(); len(waiting) > 0; {
		q := PeerRequest{CatchUp: true, Sources: idsOf(r.source.Incarnations)}
		var failure error
		entries := 0
		for _, p := range waiting {
			if entries += len(p.refill.Entries()); len(q.Refills) == refillsMax || entries > catalog.SavedEntriesMax && len(q.Refills) > 0 {
				break
			}
			q.Refills = append(q.Refills, *p.refill)
			failure = fmt.Errorf("%s-%d has no leader; see sluice cluster health", p.row.Topic, p.Index)
		}
		reports, _ := r.askAll(ctx, workTimeout, q)
		for _, node := range reports {
			for _, result := range node.Refilled {
				p := waiting[result.place]
				if p == nil {
					continue
				}
				if result.End > ends[p.place] || result.Failure == "" {
					ends[p.place], movedAt = result.End, time.Now()
				}
				p.row.Problem, p.row.Next = result.addTo(p.row.Problem), int64(result.End)
				if result.Problem != "" { // the next turn does not know of it
					p.refill.SavedState = partition.SavedState{}
				}
				if result.Failure != "" {
					failure = fmt.Errorf("%s-%d: %s", p.row.Topic, p.Index, result.Failure)
					continue
				}
				delete(waiting, p.place)
				r.done.Add(1)
			}
		}
		if stalled := time.Since(movedAt); stalled > stallMax || !backoff.Sleep(ctx, max(stalled/8, pollMin)) {
			return cmp.Or(ctx.Err(), failure)
		}
	}
	return nil
}

// releaseTopics makes the topics writable.
func (r *restorer) releaseTopics(ctx context.Context) error {
	var changes []controller.ObjectChange
	for _, o := range r.view().Objects(controller.TierRestoringKind) {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	if r.Whole {
		for _, d := range r.source.Deleted {
			if err := r.controller().AlterObjects(ctx, putTombstone(d, 0)); err != nil { // one may fill a request
				return err
			}
		}
	}
	for _, t := range r.topics {
		// Without a backup of its own, the cluster then still writes a catalog, by which other copies know of it.
		if r.Whole && t.stored && t.action != leave && !r.Backup {
			changes = append(changes, controller.ObjectChange{Kind: controller.TierTopicKind, Name: t.ID.Hex(), Value: encode(true)})
		}
	}
	for some := range slices.Chunk(changes, 100) {
		if err := r.controller().AlterObjects(ctx, some...); err != nil {
			return err
		}
	}
	_, _ = r.askAll(ctx, reportTimeout, PeerRequest{CatchUp: true}) // a node that is late refuses clients a little longer
	return nil
}
