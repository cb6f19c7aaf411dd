package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/topologies"
)

// Options say how a topology is changed over the API. With none, the change returns when this
// node has applied it, whether or not its components work.
type Options struct {
	// IfRevision, unless empty, is the Digest that the deployed definition must still have, or NoRevision
	// if there must be none.
	IfRevision string
	// NoWait returns as soon as the cluster has stored the change.
	NoWait bool
	// Check sees the plan for a cluster before anything is changed. Its error refuses the change.
	Check func(*topologies.Topology, topologies.Plan) error
	// Confirm returns when the new components run. If it fails, the change is undone.
	Confirm func(context.Context, Rollout) error
}

// Rollout is a change that this node has applied.
type Rollout struct {
	Name    string
	Version int // 0 on a node without a broker
	// Plan is what was changed. Confirm may add warnings to its changes.
	Plan topologies.Plan
	// Before is where the agents ran until now.
	Before map[string][]Host
}

// Apply deploys def from the API. On an error, the previous version runs.
func (d *Deployments) Apply(ctx context.Context, def Definition, o Options) (plan topologies.Plan, faults []topologies.Fault, err error) {
	previous, _ := d.get(def.Name)
	switch {
	case o.IfRevision != "":
		plan, faults, err = d.deployOver(ctx, def, o)
		return plan, newWarnings(faults, def, previous.def), err
	case d.registry != nil:
		plan, faults, err = d.commit(ctx, def, d.registry.Commit, o)
	default:
		d.changing.Lock()
		defer d.changing.Unlock()
		plan, faults, err = d.deploy(ctx, def, FromAPI, o)
	}
	if err != nil {
		d.refused(def.Name, err)
	}
	return plan, newWarnings(faults, def, previous.def), err
}

type commitFunc func(ctx context.Context, t *topologies.Topology, text string) (version int, err error)

// commit has the cluster keep def.
func (d *Deployments) commit(ctx context.Context, def Definition, commit commitFunc, o Options) (topologies.Plan, []topologies.Fault, error) {
	t, faults, err := d.read(def)
	if err != nil {
		return topologies.Plan{}, faults, err
	}
	def.Name = t.Name
	_, old := d.before(t.Name)
	plan, err := d.registry.Plan(old, t)
	if err == nil && !o.NoWait {
		err = checkReversible(old, t, plan)
	}
	var text []byte
	if err == nil {
		text, err = d.encodeStored(def, t, plan)
	}
	if err == nil {
		_, err = d.rollOut(ctx, old, t, plan, o, func() (int, error) { return commit(ctx, t, string(text)) })
	}
	if err != nil {
		return topologies.Plan{}, faults, fmt.Errorf("deploy %s: %w", t.Name, err)
	}
	return plan, faults, nil
}

// rollOut takes the cluster from old to t, which store makes the newest version. If that
// does not run, it restores the previous version and the topics' configs.
func (d *Deployments) rollOut(ctx context.Context, old, t *topologies.Topology, plan topologies.Plan, o Options, store func() (int, error)) (int, error) {
	if o.Check != nil {
		if err := o.Check(t, plan); err != nil {
			return 0, err
		}
	}
	was, _ := d.before(t.Name)
	previous, _ := d.get(t.Name)
	first, more := reversible(t, plan)
	version := 0
	err := d.registry.MakeTopics(ctx, old, first)
	if err == nil {
		version, err = store()
	}
	if err == nil && !o.NoWait {
		err = d.await(ctx, t.Name, version)
	}
	if err == nil && o.Confirm != nil {
		err = o.Confirm(ctx, Rollout{t.Name, version, plan, previous.Nodes})
	}
	now, _ := d.before(t.Name)
	if version > 0 && now > version || errors.Is(err, ErrConflict) { // the topics are that deployment's now
		return version, err
	}
	if err == nil && more {
		err = d.registry.MakeTopics(ctx, old, t)
	}
	if err == nil {
		return version, nil
	}
	ctx = context.WithoutCancel(ctx)
	from, to := replacedBy(plan).restore(nil, nil)
	undo := d.registry.MakeTopics(ctx, withTopics(t, from), withTopics(t, to))
	if version > 0 {
		undo = errors.Join(undo, d.undo(ctx, t.Name, was, previous, o))
	}
	switch {
	case undo != nil:
		return 0, fmt.Errorf("%w\nrestoring the previous version failed too: %w", err, undo)
	case version == 0:
		return 0, err
	case was == 0 && previous.topology == nil:
		return 0, fmt.Errorf("%w\nthe topology is not deployed", err)
	}
	return 0, fmt.Errorf("%w\nthe previous version is restored", err)
}

// undo brings back version was, or else what this node ran from its files.
func (d *Deployments) undo(ctx context.Context, name string, was int, previous running, o Options) error {
	if was == 0 {
		_, err := d.storeUndo(ctx, name, 0)
		if err == nil {
			err = d.await(ctx, name, 0)
		}
		if err == nil && previous.topology != nil {
			_, _, err = d.Deploy(ctx, previous.def, FromFiles)
		}
		return err
	}
	version, err := d.storeUndo(ctx, name, was)
	if err == nil {
		err = d.await(ctx, name, version)
	}
	if err == nil && o.Confirm != nil { // without a plan it waits only for the other nodes to apply it
		err = o.Confirm(ctx, Rollout{Name: name, Version: version, Before: previous.Nodes})
	}
	return err
}

// undoMark ends the By of a version that undoes a failed one. Nodes of every release keep that field.
const undoMark = " (undo)"

// undoer is a Registry that can mark such a version.
type undoer interface {
	Undo(ctx context.Context, name string, version int, mark string) (as int, err error)
}

// storeUndo makes version was the newest; 0 undeploys.
func (d *Deployments) storeUndo(ctx context.Context, name string, was int) (int, error) {
	if r, ok := d.registry.(undoer); ok {
		return r.Undo(ctx, name, was, undoMark)
	}
	if was == 0 {
		return 0, d.registry.Forget(ctx, name)
	}
	return d.registry.Rollback(ctx, name, was)
}

// confirmLocal is the confirmation on a node without a broker, which has just deployed t.
func (d *Deployments) confirmLocal(ctx context.Context, t *topologies.Topology, plan topologies.Plan, o Options) error {
	if o.Confirm == nil {
		return nil
	}
	err := o.Confirm(ctx, Rollout{Name: t.Name, Plan: plan})
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx)
	previous, ok := d.get(t.Name)
	if !ok {
		return errors.Join(fmt.Errorf("%w\nthe topology is not deployed", err), d.node.Undeploy(ctx, t.Name))
	}
	if _, undo := d.node.Deploy(ctx, previous.topology); undo != nil {
		return fmt.Errorf("%w\nrestoring the previous version failed too: %w", err, undo)
	}
	return fmt.Errorf("%w\nthe previous version is restored", err)
}

// reversible is t without the changes to its topics that cannot be undone, which must come
// last: deleted records, added partitions and registered schemas. more says that there may be such.
func reversible(t *topologies.Topology, plan topologies.Plan) (first *topologies.Topology, more bool) {
	first, more = withTopics(t, nil), len(t.Schemas) > 0
	for _, topic := range t.Topics {
		if slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool {
			return c.Part() == topicPrefix+topic.Name && c.Action == topologies.Adjust
		}) {
			topic.Partitions, more = topologies.Value{}, true
		}
		if !deletesRecords(plan, topic.Name) {
			first.Topics = append(first.Topics, topic)
		}
	}
	return first, more
}

func deletesRecords(plan topologies.Plan, topic string) bool {
	return slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool {
		return c.Category == topologies.TopicCategory && c.Name == topic && c.Warning != ""
	})
}

// withTopics is t, which may be nil, with other topics and no schemas.
func withTopics(t *topologies.Topology, topics []topologies.Topic) *topologies.Topology {
	var out topologies.Topology
	if t != nil {
		out = *t
	}
	out.Topics, out.Schemas = topics, nil
	return &out
}
