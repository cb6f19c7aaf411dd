package link

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

var errNotCoordinator = errors.New("the controller has moved")

// checkpointStore keeps the copier's checkpoints in the cluster metadata.
type checkpointStore struct {
	service *Service
	// unstored, if not nil, takes their place for a rollback in a cluster that has nodes of an earlier
	// release. If that rollback is interrupted, the next one compares the records.
	unstored map[partition.ID]copyback.Stored
}

// checkpointName differs for each copy of a topic, and for each partition that has had an index.
func (v *view) checkpointName(id partition.ID) string {
	m := v.mirrors[id.Topic]
	name := fmt.Sprintf("%s/%s %d %d", m.Link, m.ID, m.Created, id.Index)
	if t, ok := v.Topic(id.Topic); ok && m.recreated(id.Index) && int(id.Index) < len(t.Partitions) {
		name += fmt.Sprintf(" %d", t.Partitions[id.Index].Created)
	}
	return name
}

// copiedBack reports whether the copier may have written to a partition at the source.
func (v *view) copiedBack(id partition.ID) bool {
	_, ok := v.Object(linkmeta.CopyBackKind, v.checkpointName(id))
	return ok
}

// obsoleteCheckpoints are those whose link or topic is gone, or whose topic is mirrored again.
func (v *view) obsoleteCheckpoints() []controller.Object {
	stored := v.Objects(linkmeta.CopyBackKind)
	if len(stored) == 0 {
		return nil
	}
	current := map[string]bool{}
	for _, m := range v.mirrors {
		for _, id := range partitionsOf(m) {
			current[v.checkpointName(id)] = m.State != linkapi.Mirroring
		}
	}
	return slices.DeleteFunc(slices.Clone(stored), func(o controller.Object) bool { return current[o.Name] })
}

// Load implements copyback.Store.
func (c checkpointStore) Load(id partition.ID) copyback.Stored {
	if c.unstored != nil {
		return c.unstored[id]
	}
	view := c.service.view()
	if o, ok := view.Object(linkmeta.CopyBackKind, view.checkpointName(id)); ok {
		return copyback.Stored{Value: o.Value, Version: o.Version}
	}
	return copyback.Stored{Version: controller.ObjectAbsent}
}

func (c checkpointStore) progress(id partition.ID) copyback.Progress { return c.Load(id).Progress() }

// Save implements copyback.Store.
func (c checkpointStore) Save(ctx context.Context, checkpoints map[partition.ID]copyback.Stored) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var changes []controller.ObjectChange
	for id, stored := range checkpoints {
		if view := c.service.view(); c.unstored != nil {
			c.unstored[id] = stored
		} else if view.mirrors[id.Topic].Link != "" {
			changes = append(changes, controller.ObjectChange{Kind: linkmeta.CopyBackKind, Name: view.checkpointName(id), Value: stored.Value, IfVersion: stored.Version})
		}
	}
	return locally("store the checkpoint", c.service.put(ctx, changes...))
}

// Confirm implements copyback.Store.
func (c checkpointStore) Confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := c.service.control().CatchUp(ctx); err != nil {
		return locally("ask the controller", err)
	}
	if !c.service.coordinates() {
		return errNotCoordinator
	}
	return nil
}
