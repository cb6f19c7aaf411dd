package edge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/servertext"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

const (
	topologiesKey = "fleet-topologies"
	retryEvery    = 10 * time.Second
	// hostProperty begins the properties of a definition that hold the values of ${host:…}.
	hostProperty = "host:"
	// retiringProperty lists the agents that run without their sources, for at most retireTimeout.
	retiringProperty = hostProperty + "retiring"
	retireTimeout    = 5 * time.Second
)

// revision is a topology with the labels that it was assigned for.
type revision struct {
	fleet.Assignment
	Labels map[string]string `json:"labels,omitempty"`
}

func (r revision) definition(host string) deploy.Definition {
	d := deploy.Definition{Name: r.Topology, Properties: map[string]string{}, IDs: topologies.IDs{}}
	for _, a := range r.Agents {
		maps.Copy(d.IDs, a.IDs)
		d.Compat = a.Compat
		maps.Copy(d.Properties, a.Properties)
		for i, text := range a.Files {
			d.Files = append(d.Files, deploy.File{Name: fmt.Sprintf("%s-%d.yaml", a.Name, i+1), Text: text})
		}
	}
	d.Properties[hostProperty+"name"] = host
	for key, value := range r.Labels {
		d.Properties[hostProperty+"label."+key] = value
	}
	return d
}

// reconciler makes the host run its topologies, and keeps the last good version of each on disk.
type reconciler struct {
	link   *Link
	node   Node
	trials sync.Map // *trial by topology
	wake   chan struct{}
	// These belong to pass.
	running, saved map[string]revision
	stopped        map[string]fleet.Origin

	mu       sync.Mutex
	wanted   map[string]revision // nil: what is saved
	status   []fleet.HostTopology
	lastGood map[string]fleet.LastGood
}

func (r *reconciler) Assign(labels map[string]string, topologies []fleet.Assignment) {
	wanted := map[string]revision{}
	for _, a := range topologies {
		wanted[a.Topology] = revision{a, labels}
	}
	r.want(wanted)
}

// Offline gives up a version on trial, since nobody is there to roll it back.
func (r *reconciler) Offline() { r.want(nil) }

func (r *reconciler) want(wanted map[string]revision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = wanted
	offer(r.wake, struct{}{})
}

// Topologies says which versions the host runs, and which it cannot.
func (r *reconciler) Topologies() []fleet.HostTopology {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

func (r *reconciler) run(ctx context.Context) {
	for {
		select {
		case <-r.wake:
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return
		}
		r.pass(context.WithoutCancel(ctx)) // a change drains memory channels
	}
}

func (r *reconciler) pass(ctx context.Context) {
	r.mu.Lock()
	wanted, before := maps.Clone(r.wanted), r.status
	r.mu.Unlock()
	if wanted == nil {
		wanted = r.saved
	}
	for name, w := range wanted {
		if w.Keep {
			wanted[name] = r.saved[name]
		}
	}
	failures := map[string]error{}
	for _, have := range []map[string]revision{r.running, r.saved} { // first, as an agent may move to another topology
		for name := range have {
			if len(wanted[name].Agents) == 0 {
				if err := r.remove(ctx, name, wanted[name]); err != nil {
					failures[name] = err
				}
			}
		}
	}
	for name, w := range wanted {
		if len(w.Agents) > 0 {
			failures[name] = r.apply(ctx, w)
		}
	}
	var status []fleet.HostTopology
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		t := fleet.HostTopology{Name: name, Version: r.running[name].Version}
		if err := failures[name]; err != nil && !errors.Is(err, deploy.ErrDraining) {
			if t.Wanted, t.Error = wanted[name].Version, explain(err); !slices.Contains(before, t) {
				r.link.log.Warn("cannot run a version of a topology", "topology", name, "version", t.Wanted, "running", t.Version, "err", t.Error)
			}
		}
		status = append(status, t)
	}
	r.mu.Lock()
	r.status, r.lastGood = status, r.onDisk()
	r.mu.Unlock()
	if !slices.Equal(before, status) {
		r.link.Changed()
	}
}

// explain leaves out the places of faults: they are in the host's extract, not in the user's file.
func explain(err error) string {
	var reasons []string
	if bad, ok := errors.AsType[*deploy.ConfigError](err); ok {
		for _, f := range bad.Faults {
			if f.Code == "SL0151" { // a reference has no value; other errors follow from that
				reasons = []string{f.Message}
				break
			}
			if f.Severity == topologies.Error {
				reasons = append(reasons, strings.TrimSuffix(f.Message+"; "+f.Hint, "; "))
			}
		}
	}
	return servertext.OneLine(topologies.Redact(cmp.Or(strings.Join(reasons, "; "), err.Error())))
}

func (r *reconciler) apply(ctx context.Context, w revision) error {
	name := w.Topology
	if !reflect.DeepEqual(r.running[name], w) {
		if err := r.change(ctx, w); err != nil {
			return err
		}
	}
	if good, ok := r.saved[name]; ok && !good.Trial && w.Trial || reflect.DeepEqual(good, w) {
		return nil
	}
	return r.edit(func(saved map[string]revision) { saved[name] = w })
}

// change makes w run. If it cannot, the previous version runs on.
func (r *reconciler) change(ctx context.Context, w revision) error {
	old, def, before := r.running[w.Topology], w.definition(r.link.config.Name), r.node.Describe()
	if _, _, err := r.node.Deployments.Plan(def); err != nil {
		return err
	}
	r.retire(ctx, old, w)
	plan, _, err := r.node.Deployments.Deploy(ctx, def, deploy.FromFiles)
	if err != nil {
		if len(old.Agents) > 0 { // with the sources that retire has stopped
			_, _, undo := r.node.Deployments.Deploy(ctx, old.definition(r.link.config.Name), deploy.FromFiles)
			err = errors.Join(err, undo)
		}
		return err
	}
	if r.running[w.Topology] = w; w.Trial {
		r.trials.Store(w.Topology, newTrial(before.Agents, r.node.Describe().Agents, plan))
	} else {
		r.trials.Delete(w.Topology)
	}
	return nil
}

// retire lets the agents of old that next lacks deliver what they hold.
func (r *reconciler) retire(ctx context.Context, old, next revision) {
	var leaving []string
	for _, a := range old.Agents {
		if !slices.ContainsFunc(next.Agents, func(n fleet.AgentDefinition) bool { return n.Name == a.Name }) {
			leaving = append(leaving, a.Name)
		}
	}
	if len(leaving) == 0 {
		return
	}
	def := old.definition(r.link.config.Name)
	def.Properties[retiringProperty] = strings.Join(leaving, " ")
	if _, _, err := r.node.Deployments.Deploy(ctx, def, deploy.FromFiles); err != nil {
		r.link.log.Warn("cannot stop the sources of an agent before it is removed", "topology", old.Topology, "err", err)
	}
	holds := func(a fleet.Agent) bool { return slices.Contains(leaving, a.Name) && a.Ledger.Held > 0 }
	for began := time.Now(); time.Since(began) < retireTimeout && sleep(ctx, fleet.MinReportGap); {
		if !slices.ContainsFunc(r.node.Describe().Agents, holds) {
			return
		}
	}
}

// remove keeps the last good version on disk during a trial.
func (r *reconciler) remove(ctx context.Context, name string, next revision) error {
	r.retire(ctx, r.running[name], revision{})
	if err := r.node.Deployments.Undeploy(ctx, name); err != nil && !errors.Is(err, deploy.ErrNotFound) {
		return err
	}
	if delete(r.running, name); next.Trial {
		return nil
	}
	if next.Origin.Version > 0 {
		if err := r.noteStopped(name, next.Origin); err != nil {
			return err
		}
	}
	return r.edit(func(saved map[string]revision) { delete(saved, name) })
}

func (r *reconciler) edit(change func(saved map[string]revision)) error {
	next := maps.Clone(r.saved)
	change(next)
	if err := save(r.link.store, topologiesKey, next); err != nil {
		return err
	}
	r.saved = next
	return nil
}
