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

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
)

const (
	topologiesKey = "fleet-topologies"
	retryEvery    = 10 * time.Second
	// drainEvery takes its place while a removed agent or channel delivers.
	drainEvery = 500 * time.Millisecond
	// hostProperty begins the properties of a definition that hold the values of ${host:…}.
	hostProperty = "host:"
)

// revision is a topology with the labels that it was assigned for.
type revision struct {
	fleet.Assignment
	Labels map[string]string `json:"labels,omitempty"`
}

// has also finds an agent that was renamed.
func (r revision) has(agent fleet.AgentDefinition) bool {
	return slices.ContainsFunc(r.Agents, func(a fleet.AgentDefinition) bool { return a.Name == agent.Name || a.ID() == agent.ID() })
}

// agentSet says whether it has an agent.
type agentSet func(fleet.AgentDefinition) bool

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
	trials trials
	wake   chan struct{}
	// turn holds a value during a pass, and for ever after halt.
	turn chan struct{}
	// These belong to pass.
	running, saved map[string]revision
	stopped        map[string]fleet.Origin
	retiring       retiring
	deployed       map[string]deploy.Definition // of running and retiring together
	refusals       map[string]string            // why the last version that was not on trial does not run

	mu       sync.Mutex
	wanted   map[string]revision // nil: what is saved
	status   []admin.HostTopology
	lastGood map[string]fleet.LastGood
	filtered []admin.HostFiltered // the newest first; never changed in place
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
	task.Notify(r.wake)
}

// Topologies says which versions the host runs, and which it cannot.
func (r *reconciler) Topologies() []admin.HostTopology {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// reconcile begins with a pass, as the previous run may have taken a wake-up and not acted on it.
func (r *reconciler) reconcile(run *supervise.Run) {
	for run.Proceed() {
		r.pass(context.WithoutCancel(run.Ctx)) // a change drains memory channels
		every := retryEvery
		if len(r.retiring.byTopology) > 0 || slices.ContainsFunc(r.Topologies(), func(t admin.HostTopology) bool { return t.Draining > 0 }) {
			every = drainEvery
		}
		select {
		case <-r.wake:
		case <-time.After(every):
		case <-run.Ctx.Done():
		}
	}
}

// halt waits for the pass in progress, and lets no other begin.
func (r *reconciler) halt(ctx context.Context) {
	_ = task.Send(ctx, r.turn, struct{}{}) // the stop goes on when its time is up
}

func (r *reconciler) pass(ctx context.Context) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	default:
		return
	}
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
	stays := func(a fleet.AgentDefinition) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(wanted)), func(w revision) bool { return w.has(a) })
	}
	r.retiring.release(stays, time.Now())
	failures := map[string]error{}
	for _, name := range r.known() { // first, as an agent may move to another topology
		if len(wanted[name].Agents) == 0 {
			if err := r.remove(ctx, name, wanted[name], stays); err != nil || len(r.retiring.byTopology[name].Agents) > 0 {
				failures[name] = err
			}
		}
	}
	for _, losing := range []bool{true, false} { // for the same reason
		for name, w := range wanted {
			if _, done := failures[name]; !done && len(w.Agents) > 0 && (!losing || r.loses(w)) {
				failures[name] = r.apply(ctx, w, stays)
			}
		}
	}
	var status []admin.HostTopology
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		t := r.describe(name, wanted[name], failures[name])
		if t.Error != "" && !slices.ContainsFunc(before, func(was admin.HostTopology) bool { return was.Wanted == t.Wanted && was.Error == t.Error }) {
			r.link.log.Warn("cannot run a version of a topology", "topology", name, "version", t.Wanted, "running", t.Version, "err", t.Error)
		}
		status = append(status, t)
	}
	r.mu.Lock()
	r.status, r.lastGood = status, r.onDisk()
	r.mu.Unlock()
	sameButProgress := func(a, b admin.HostTopology) bool {
		a.Draining, b.Draining = min(a.Draining, 1), min(b.Draining, 1)
		return a == b
	}
	if !slices.EqualFunc(before, status, sameButProgress) {
		r.link.Changed()
	}
}

// loses reports whether the node runs an agent for the topology of w that w lacks.
func (r *reconciler) loses(w revision) bool {
	before := slices.Concat(r.running[w.Topology].Agents, r.retiring.byTopology[w.Topology].Agents)
	return slices.ContainsFunc(before, func(a fleet.AgentDefinition) bool { return !w.has(a) })
}

// known returns the topologies of which the host has anything.
func (r *reconciler) known() []string {
	names := slices.Collect(maps.Keys(r.deployed))
	for _, have := range []map[string]revision{r.saved, r.retiring.byTopology} {
		names = slices.AppendSeq(names, maps.Keys(have))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// describe reports a topology's progress toward w; err is from applying w.
func (r *reconciler) describe(name string, w revision, err error) admin.HostTopology {
	t := admin.HostTopology{Name: name, Version: r.running[name].Version, Draining: r.retiring.events(name)}
	for _, a := range r.running[name].Agents {
		if running, ok := r.node.Agent(a.Name); ok {
			t.Draining += running.Report.Status().Draining
		}
	}
	if err != nil && !errors.Is(err, deploy.ErrDraining) {
		t.Wanted, t.Error = w.Version, explain(err)
	}
	if !w.Trial {
		r.refusals[name] = t.Error
	} else if t.Error != "" && t.Error == r.refusals[name] {
		t.Unchecked = "it refused the previous version for the same reason: " + t.Error
	}
	return t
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

func (r *reconciler) apply(ctx context.Context, w revision, stays agentSet) error {
	name := w.Topology
	if !reflect.DeepEqual(r.running[name], w) {
		if err := r.change(ctx, w, stays); err != nil {
			return errors.Join(err, r.deploy(ctx, r.running[name], r.retiring.byTopology[name], name))
		}
	} else if err := r.deploy(ctx, w, r.retiring.byTopology[name], name); err != nil { // one may have finished retiring
		return err
	}
	if good, ok := r.saved[name]; ok && !good.Trial && w.Trial || reflect.DeepEqual(good, w) {
		return nil
	}
	return r.edit(func(saved map[string]revision) { saved[name] = w })
}

// change makes w run. If it cannot, the previous version runs on.
func (r *reconciler) change(ctx context.Context, w revision, stays agentSet) error {
	plan, _, err := r.node.Deployments.Plan(w.definition(r.link.config.Name))
	if err != nil {
		return err
	}
	renamed := slices.Collect(maps.Values(plan.RenamedAgents())) // including renames that only this host detects
	retiring := r.retiring.with(ctx, r.revisionOf(w.Topology), func(a fleet.AgentDefinition) bool { return stays(a) || slices.Contains(renamed, a.Name) })
	before := r.node.Observe()
	if err := r.deploy(ctx, w, retiring, w.Topology); err != nil {
		return err
	}
	r.noteFiltered(w.Topology, before, plan)
	r.running[w.Topology] = w
	if w.Trial {
		r.trials.byTopology.Store(w.Topology, &trial{before, plan, time.Now()})
	} else {
		r.trials.byTopology.Delete(w.Topology)
	}
	return r.retiring.set(w.Topology, retiring)
}

// revisionOf is what runs of a topology, which may be no agent.
func (r *reconciler) revisionOf(name string) revision {
	running := r.running[name]
	running.Topology = name
	return running
}

// deploy makes the node run the agents of w and of retiring as one topology, unless it does already.
func (r *reconciler) deploy(ctx context.Context, w, retiring revision, name string) error {
	w.Topology, w.Agents = name, slices.Concat(retiring.Agents, w.Agents)
	if len(retiring.Agents) > 0 {
		w.Labels = mergeMaps(retiring.Labels, w.Labels)
	}
	if len(w.Agents) == 0 {
		if err := r.node.Deployments.Undeploy(ctx, name); err != nil && !errors.Is(err, deploy.ErrNotFound) {
			return err
		}
		delete(r.deployed, name)
		return nil
	}
	def := w.definition(r.link.config.Name)
	if reflect.DeepEqual(def, r.deployed[name]) {
		return nil
	}
	_, _, err := r.node.Deployments.Deploy(ctx, def, deploy.FromFiles)
	if err == nil {
		r.deployed[name] = def
	}
	return err
}

// remove keeps the last good version on disk during a trial.
func (r *reconciler) remove(ctx context.Context, name string, next revision, stays agentSet) error {
	retiring := r.retiring.with(ctx, r.revisionOf(name), stays)
	before := r.node.Observe()
	if err := r.deploy(ctx, revision{}, retiring, name); err != nil {
		r.link.log.Warn("cannot run the sinks of a removed topology; its events stay", "topology", name, "err", explain(err))
		retiring = revision{}
		if err := r.deploy(ctx, revision{}, retiring, name); err != nil {
			return err
		}
	}
	r.noteFiltered(name, before, stopOfSources(name, before.Agents))
	delete(r.running, name)
	delete(r.refusals, name)
	r.trials.byTopology.Delete(name)
	if err := r.retiring.set(name, retiring); err != nil {
		return err
	}
	if _, saved := r.saved[name]; !saved || next.Trial {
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
