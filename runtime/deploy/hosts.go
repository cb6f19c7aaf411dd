package deploy

import (
	"context"
	"encoding/json"
)

// Stored returns the name and the text under which the cluster would keep def.
func (d *Deployments) Stored(def Definition) (name, text string, err error) {
	t, _, err := d.read(def)
	if err != nil {
		return "", "", err
	}
	encoded, err := json.Marshal(stored{Definition: def, Selectors: t.Selectors()})
	return t.Name, string(encoded), err
}

// Undo replaces a version that has failed on edge hosts with an earlier one, and restores the
// configs of its topics. Version 0 undeploys.
func (d *Deployments) Undo(ctx context.Context, name string, failed, version int) error {
	store := func() (int, error) {
		if history := d.registry.Versions(name); history[len(history)-1].Version != failed {
			return 0, ErrConflict
		}
		return d.storeUndo(ctx, name, version)
	}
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
