package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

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
			return c.Part() == topicPart+topic.Name && c.Action == topologies.Adjust && strings.Contains(c.Why, "partitions")
		})
		if !sameAgents && (resized || deletesRecords(plan, topic.Name)) {
			return &ConfigError{Why: fmt.Sprintf("the change of topic %s deletes records or changes its partitions, which a failed rollout could not undo; deploy it apart from the changes of agents", topic.Name)}
		}
	}
	return nil
}
