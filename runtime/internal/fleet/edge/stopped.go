package edge

import (
	"cmp"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

const stoppedKey = "fleet-stopped"

// noteStopped stores which deployment takes a topology from the host, so that a cluster that
// loses the deployment does not start the topology again.
func (r *reconciler) noteStopped(name string, by fleet.Origin) error {
	next := map[string]fleet.Origin{}
	maps.Copy(next, r.stopped)
	next[name] = by
	if len(next) > fleet.MaxStopped {
		delete(next, slices.MinFunc(slices.Collect(maps.Keys(next)), func(a, b string) int { return cmp.Compare(next[a].AtMs, next[b].AtMs) }))
	}
	if err := save(r.link.store, stoppedKey, next); err != nil {
		return err
	}
	r.stopped = next
	return nil
}

// onDisk is for fleet.Report.LastGood.
func (r *reconciler) onDisk() map[string]fleet.LastGood {
	all := map[string]fleet.LastGood{}
	for name, by := range r.stopped {
		all[name] = fleet.LastGood{Origin: by, Stopped: true}
	}
	for name, saved := range r.saved {
		all[name] = fleet.LastGood{Origin: cmp.Or(saved.Origin, fleet.Origin{Version: saved.Version}), Trial: saved.Trial}
	}
	return all
}
