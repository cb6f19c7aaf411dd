package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// RolledBack is what a rollback did.
type RolledBack struct {
	Version
	Plan topologies.Plan `json:"plan"`
	// NotRestored names what stays as the later versions left it.
	NotRestored []string `json:"notRestored,omitempty"`
	// Filtered is the least that interceptors and selectors had dropped in the replaced sources on nodes. The admin API fills it.
	Filtered int64 `json:"filtered,omitempty"`
	// Rollout is the version that is now on its way to edge hosts, if any. The admin API fills it.
	Rollout int `json:"rollout,omitempty"`
}

// Rollback deploys an earlier version of a definition again; 0 is the one before
// the current one, not counting failed deployments.
func (d *Deployments) Rollback(ctx context.Context, name string, version int) (as int, err error) {
	back, err := d.Revert(ctx, name, version, Options{})
	return back.Version.Version, err
}

// Revert is Rollback with options, and a report.
func (d *Deployments) Revert(ctx context.Context, name string, version int, o Options) (RolledBack, error) {
	back, old, t, err := d.planRollback(name, version)
	if err != nil {
		return RolledBack{}, err
	}
	back.Version.Version, err = d.rollOut(ctx, old, t, back.Plan, o, func() (int, error) { return d.registry.Rollback(ctx, name, back.Back) })
	if err != nil {
		return RolledBack{}, fmt.Errorf("roll %s back to %d: %w", name, back.Back, err)
	}
	return back, nil
}

// PlanRollback says what Revert would do.
func (d *Deployments) PlanRollback(name string, version int) (RolledBack, error) {
	back, _, _, err := d.planRollback(name, version)
	return back, err
}

// planRollback also returns the topologies between which the rollback goes.
func (d *Deployments) planRollback(name string, version int) (back RolledBack, old, t *topologies.Topology, err error) {
	history, err := d.History(name)
	if err != nil {
		return back, nil, nil, err
	}
	if version = cmp.Or(version, previousVersion(history)); version == 0 {
		return back, nil, nil, fmt.Errorf("topology %q has no earlier version that ran; see sluice topology history", name)
	}
	back.Back = version
	texts, ok := d.registry.(versionedRegistry)
	if !ok {
		return back, nil, &topologies.Topology{Name: name}, nil
	}
	text, is := texts.Text(name, version)
	if is == 0 {
		return back, nil, nil, fmt.Errorf("topology %q has no version %d to go back to; see sluice topology history", name, version)
	}
	if _, t, err = d.loadStored(text); err != nil {
		return back, nil, nil, fmt.Errorf("roll %s back to %d: %w", name, version, err)
	}
	t.Name = name
	back.NotRestored = changedFiles(text, t, version)
	_, old = d.before(name)
	old = withTopics(old, nil)
	if r, runs := d.get(name); runs {
		old.Topics = r.topology.Topics
	}
	declared := t.Topics
	from, to := replacedSince(texts, name, version, history).restore(old.Topics, declared)
	if len(t.Schemas) > 0 {
		back.NotRestored = append(back.NotRestored, "schemas and their compatibility levels stay as they are: records may use the newer versions")
	}
	t.Topics, t.Schemas = nil, nil
	for _, topic := range to {
		notes, restore := d.fit(name, &topic, old, hasTopic(declared, topic.Name))
		if back.NotRestored = append(back.NotRestored, notes...); restore {
			t.Topics = append(t.Topics, topic)
		}
	}
	for _, topic := range old.Topics {
		if !hasTopic(to, topic.Name) {
			back.NotRestored = append(back.NotRestored, fmt.Sprintf("topic %s stays as it is, with its records: version %d does not declare it", topic.Name, version))
		}
	}
	old.Topics = from
	if back.Plan, err = d.registry.Plan(old, t); err != nil {
		return back, nil, nil, fmt.Errorf("roll %s back to %d: %w", name, version, err)
	}
	for _, topic := range t.Topics {
		if !deletesRecords(back.Plan, topic.Name) && slices.ContainsFunc(back.Plan.Edits, func(e topologies.Edit) bool {
			return e.Part == topicPrefix+topic.Name && (strings.HasPrefix(e.Property, "retention.") || e.Property == "cleanup.policy")
		}) {
			back.NotRestored = append(back.NotRestored, fmt.Sprintf("topic %s: records that were deleted meanwhile do not come back", topic.Name))
		}
	}
	return back, old, t, nil
}

// previousVersion is the one that ran before the current one; 0 if there is none.
func previousVersion(history []Version) int {
	var ran []Version
	for _, v := range history {
		if strings.HasSuffix(v.By, undoMark) { // it follows the failed one, and stands for the one that it restores
			ran = slices.DeleteFunc(ran, func(r Version) bool { return r.Version == v.Version-1 || r.Version == v.Back })
		}
		ran = append(ran, v)
	}
	for i := len(ran) - 2; i >= 0; i-- {
		if !ran[i].Gone {
			return ran[i].Version
		}
	}
	return 0
}

// changedFiles names the files that t reads and that differ from when its text was stored.
func changedFiles(text string, t *topologies.Topology, version int) (notes []string) {
	var s stored
	_ = json.Unmarshal([]byte(text), &s) // t was loaded from it
	now := t.FileDigests()
	for _, file := range slices.Sorted(maps.Keys(s.Digests)) {
		if now[file] != s.Digests[file] {
			notes = append(notes, fmt.Sprintf("the file of %s is not the one that version %d was deployed with; put that back and deploy again", file, version))
		}
	}
	return notes
}

// fit takes out of topic what a rollback of the topology name cannot restore, and names it.
func (d *Deployments) fit(name string, topic *topologies.Topic, old *topologies.Topology, declared bool) (notes []string, restore bool) {
	plan := func(t topologies.Topic) (topologies.Plan, error) {
		t.Name = topic.Name
		return d.registry.Plan(nil, &topologies.Topology{Topics: []topologies.Topic{t}})
	}
	if d.free(&topologies.Topology{Name: name, Topics: []topologies.Topic{*topic}}) != nil {
		return []string{fmt.Sprintf("topic %s stays as it is: another topology declares it", topic.Name)}, false
	}
	if p, err := plan(topologies.Topic{}); err == nil && p.Count(topologies.Start) > 0 {
		return []string{fmt.Sprintf("topic %s was deleted: its records do not come back", topic.Name)}, declared
	}
	now, _ := old.Topic(topic.Name)
	if _, err := plan(topologies.Topic{Partitions: topic.Partitions}); err != nil || topic.Partitions.Text == "" && now != nil && now.Partitions.Text != "" {
		notes = append(notes, fmt.Sprintf("topic %s keeps all its partitions, because partitions cannot be removed", topic.Name))
		topic.Partitions = topologies.Value{}
	}
	if _, err := plan(topologies.Topic{Replicas: topic.Replicas}); err != nil {
		notes = append(notes, fmt.Sprintf("topic %s keeps its replicas; use sluice scale topic %[1]s --replicas %s", topic.Name, topic.Replicas.Shown()))
		topic.Replicas = topologies.Value{}
	}
	return notes, true
}

// replaced has, by topic and config, the values that a deployment overwrote; nil for one
// that was not set.
type replaced map[string]map[string]*string

const topicPrefix = "topic/"

func replacedBy(plan topologies.Plan) replaced {
	r := replaced{}
	for _, e := range plan.Edits {
		if topic, ok := strings.CutPrefix(e.Part, topicPrefix); ok && e.OldIsDefault {
			r.add(topic, e.Property, nil)
		} else if ok {
			r.add(topic, e.Property, &e.Old)
		}
	}
	return r
}

// replacedSince has the values of the time of a version.
func replacedSince(texts versionedRegistry, name string, version int, history []Version) replaced {
	r := replaced{}
	for _, v := range slices.Backward(history) {
		var s stored
		// A rollback's text is a copy of an earlier one, and an undeployment has none.
		if text, _ := texts.Text(name, v.Version); v.Version <= version || v.Back > 0 || json.Unmarshal([]byte(text), &s) != nil {
			continue
		}
		for topic, configs := range s.Replaced {
			for config, value := range configs {
				r.add(topic, config, value)
			}
		}
	}
	return r
}

func (r replaced) add(topic, config string, value *string) {
	if r[topic] == nil {
		r[topic] = map[string]*string{}
	}
	r[topic][config] = value
}

// restore returns current and wanted such that going from the one to the other also brings
// back r's values, where wanted has none of its own.
func (r replaced) restore(current, wanted []topologies.Topic) (from, to []topologies.Topic) {
	set := func(topics *[]topologies.Topic, name string, configs map[string]topologies.Value) {
		if !hasTopic(*topics, name) {
			*topics = append(*topics, topologies.Topic{Name: name})
		}
		t, _ := (&topologies.Topology{Topics: *topics}).Topic(name)
		maps.Copy(configs, t.Configs)
		t.Configs = configs
	}
	from, to = slices.Clone(current), slices.Clone(wanted)
	for _, name := range slices.Sorted(maps.Keys(r)) {
		all, values := map[string]topologies.Value{}, map[string]topologies.Value{}
		for config, value := range r[name] {
			if all[config] = (topologies.Value{}); value != nil {
				values[config] = topologies.Value{Text: *value}
			}
		}
		set(&from, name, all)
		set(&to, name, values)
	}
	return from, to
}

func hasTopic(topics []topologies.Topic, name string) bool {
	return slices.ContainsFunc(topics, func(t topologies.Topic) bool { return t.Name == name })
}

// Stored returns the name and the text under which the cluster would keep def.
func (d *Deployments) Stored(def Definition) (name, text string, err error) {
	t, _, err := d.read(def)
	if err != nil {
		return "", "", err
	}
	ids, err := d.idsOf(t)
	if err != nil {
		return "", "", err
	}
	encoded, err := json.Marshal(stored{Definition: def, Selectors: t.Selectors(), IDs: ids})
	return t.Name, string(encoded), err
}

// Undo replaces a version that has failed on edge hosts with an earlier one, and restores the
// configs of its topics. Version 0 undeploys.
func (d *Deployments) Undo(ctx context.Context, name string, version int) error {
	store := func() (int, error) { return d.storeUndo(ctx, name, version) }
	if version == 0 {
		_, err := store()
		return err
	}
	back, old, t, err := d.planRollback(name, version)
	if err == nil {
		_, err = d.rollOut(ctx, old, t, back.Plan, Options{NoWait: true}, store)
	}
	return err
}

// checkReversible refuses to delete records or change partitions for a version that edge hosts may yet roll back.
func checkReversible(old, t *topologies.Topology, plan topologies.Plan) error {
	if len(t.Selectors()) == 0 {
		return nil
	}
	sameAgents := maps.Equal(withTopics(old, nil).Selectors(), t.Selectors()) &&
		!slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool { return c.Agent != "" && c.Action != topologies.Keep })
	for _, topic := range t.Topics {
		resized := slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool {
			return c.Part() == topicPrefix+topic.Name && c.Action == topologies.Adjust && strings.Contains(c.Why, "partitions")
		})
		if !sameAgents && (resized || deletesRecords(plan, topic.Name)) {
			return &ConfigError{Why: fmt.Sprintf("the change of topic %s deletes records or changes its partitions, which a failed rollout could not undo; deploy it apart from the changes of agents", topic.Name)}
		}
	}
	return nil
}
