package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

// Registry keeps definitions for all nodes, and says which of their agents run
// where. Every node follows it: nobody orders another one to start something.
type Registry interface {
	// Plan and MakeTopics are Node.Plan, and what Node.Deploy does about topics,
	// with the topology of before told.
	Plan(old, t *topologies.Topology) (topologies.Plan, error)
	MakeTopics(ctx context.Context, old, t *topologies.Topology) error
	// Commit keeps text, of which t was read, as the newest version of its name.
	Commit(ctx context.Context, t *topologies.Topology, text string) (version int, err error)
	// Forget ends what is kept as name.
	Forget(ctx context.Context, name string) error
	// Rollback keeps an earlier version anew.
	Rollback(ctx context.Context, name string, version int) (as int, err error)
	// ScaleSink asks for so many instances of a sink; 0 is what its definition says.
	ScaleSink(ctx context.Context, agent, sink string, instances int) error
	// Shares are what this node has of all that is kept, by name.
	Shares() []Share
	// Versions are the last ones kept as name, the oldest first.
	Versions(name string) []Version
	// Watch calls fn when Shares may have changed; it must not block.
	Watch(fn func()) (stop func())
	// Run has this node run the agents of t with these names and no others of
	// its topology; none is nil.
	Run(ctx context.Context, t *topologies.Topology, agents []string) error
	// Yield stops all agents at once that others may run by now, as this node is cut
	// off. It returns the names of their topologies.
	Yield(ctx context.Context) (stopped []string)
	// Released tells that agents that leave do not run here any more, and how much
	// those hold that end.
	Released(ctx context.Context, s Share) error
}

// Share is a definition that the cluster keeps, as it concerns one node.
type Share struct {
	Name    string
	Version int
	Text    string // as given to Commit
	Since   time.Time
	Agents  []string          // that run on this node
	Leaving []string          // that run elsewhere once this node has stopped them
	Ending  []string          // of Agents, those that take nothing new: they leave when they hold nothing
	Nodes   map[string][]Host // of every agent
	Scaled  topologies.Scaled
}

// same says whether a node would run the same for both.
func (s *Share) same(o *Share) bool {
	return s.Version == o.Version && slices.Equal(s.Agents, o.Agents) && slices.Equal(s.Leaving, o.Leaving) &&
		slices.Equal(s.Ending, o.Ending) && maps.Equal(s.Scaled, o.Scaled)
}

// Host is where an instance of an agent runs.
type Host struct {
	Node  int32  `json:"node" broker:"id"`
	Name  string `json:"name,omitempty"`
	State string `json:"state"` // of the node: alive, draining, fenced, gone
	Epoch int64  `json:"epoch"` // grows with every move
	// Waits is the node that has yet to stop it, 0 for none.
	Waits int32 `json:"waits,omitempty"`
}

// Version is a definition as it was deployed at some time.
type Version struct {
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	By      string    `json:"by,omitempty"`
	Author  string    `json:"author,omitempty"` // the principal, in a cluster with edge hosts
	Back    int       `json:"back,omitempty"`   // the version it went back to
	Gone    bool      `json:"gone,omitempty"`   // it was undeployed
	Agents  []string  `json:"agents,omitempty"`
}

// committed is what a node knows of a definition that the cluster keeps.
type committed struct {
	share  Share
	err    error // why it does not run
	failed time.Time
}

// down tells of a definition that this node should run, and does not.
func (c *committed) down() Deployed {
	return Deployed{
		Name: c.share.Name, Agents: slices.Sorted(maps.Keys(c.share.Nodes)), Since: c.share.Since, Version: c.share.Version,
		Nodes: c.share.Nodes, ReloadError: c.err.Error(), ReloadFailed: c.failed, Down: true, Origin: OriginAPI,
	}
}

// settleMax is how long a deployment waits for this node's own part of it.
const settleMax = 30 * time.Second

// follow takes up what the cluster keeps, and then has what changes taken up
// until Close.
func (d *Deployments) follow(ctx context.Context) error {
	d.wake = make(chan struct{}, 1)
	changed := make(chan struct{}, 1)
	stop := d.registry.Watch(func() {
		d.look()
		task.Notify(changed)
	})
	err := d.adopt(ctx)
	ctx = context.WithoutCancel(ctx)
	reconciler := supervise.NewService("deploy-reconciler", func(r *supervise.Run) { d.keepUp(ctx, r.Ctx.Done(), r.Proceed) })
	owner := task.Logged(d.log, "deploy reconciler")
	if node, ok := d.registry.(supervisor); !ok || node.Supervise(reconciler) != nil {
		task.Keep(d.closed, owner, func() { d.keepUp(ctx, nil, func() bool { return true }) })
	}
	task.Go(owner, func() {
		defer stop()
		defer reconciler.Cancel()
		task.Retry(d.closed, owner, func() { d.fence(ctx, changed) })
	})
	return err
}

// supervisor is a Registry whose node has an actor tree.
type supervisor interface {
	Supervise(*supervise.Service) error
}

// fence stops movable agents when the node loses its lease, until Close. It is not left to
// the reconciler, which may be paused or waiting for its restart while other nodes start them.
func (d *Deployments) fence(ctx context.Context, changed <-chan struct{}) {
	yield := func() bool {
		d.changing.Lock()
		defer d.changing.Unlock()
		return d.yield(ctx)
	}
	for {
		select {
		case <-changed:
		case <-d.closed:
			return
		}
		if yield() {
			d.look()
		}
	}
}

// look has it looked soon whether this node runs what it should.
func (d *Deployments) look() { task.Notify(d.wake) }

// retry is the backoff for a definition that does not run.
var retry = backoff.Policy{Min: time.Second, Max: 30 * time.Second}

// Close stops following the cluster. It is called after the node has stopped: until
// then, a node that loses its lease must still stop its agents.
func (d *Deployments) Close() { d.closing.Do(func() { close(d.closed) }) }

// keepUp runs until Close, or until ended is closed. proceed waits while it is paused.
func (d *Deployments) keepUp(ctx context.Context, ended <-chan struct{}, proceed func() bool) {
	defer d.look() // the next incarnation repeats a pass that this one has not finished
	attempt := 0
	for {
		var again <-chan time.Time
		if d.some(func(c *committed) bool { return c.err != nil }) {
			again = time.After(retry.Delay(attempt))
			attempt++
		} else {
			attempt = 0
		}
		if d.some(func(c *committed) bool { return len(c.share.Ending) > 0 }) {
			again = time.After(endingLook)
		}
		select {
		case <-d.wake:
		case <-again:
		case <-ended:
			return
		case <-d.closed:
			return
		}
		if !proceed() {
			return
		}
		if err := d.adopt(ctx); errors.Is(err, ErrDraining) {
			d.Close()
			return
		}
	}
}

// endingLook is how often it is looked whether agents that end still hold anything.
const endingLook = time.Second

// some says whether a definition that the cluster keeps is so.
func (d *Deployments) some(so func(*committed) bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.committed {
		if so(c) {
			return true
		}
	}
	return false
}

// adopt makes this node run what the cluster says it should.
func (d *Deployments) adopt(ctx context.Context) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.yield(ctx)
	shares := d.registry.Shares()
	var errs []error
	kept := map[string]bool{}
	for i := range shares {
		if d.yield(ctx) { // what the other shares say is over
			d.look()
			return errors.Join(errs...)
		}
		s := &shares[i]
		kept[s.Name] = true
		d.mu.Lock()
		was := d.committed[s.Name]
		d.mu.Unlock()
		same := was != nil && was.err == nil && was.share.same(s)
		if same && len(s.Ending) == 0 {
			d.place(s)
			continue
		}
		var err error
		if !same {
			err = d.run(ctx, s)
		}
		if errors.Is(err, ErrDraining) {
			return err // the node hands its agents over when they have stopped
		}
		if err == nil && len(s.Leaving)+len(s.Ending) > 0 {
			err = d.registry.Released(ctx, *s)
		}
		if err != nil {
			err = fmt.Errorf("topology %s: %w", s.Name, err)
			errs = append(errs, err)
			d.log.Warn("cannot run this node's share of a topology; retrying with backoff", "topology", s.Name, "version", s.Version, "err", err)
		}
		d.took(s, err)
	}
	for _, name := range d.overdue(kept) {
		r, runs := d.get(name)
		own := runs && !r.shared // a file's runs on: the cluster's never took its place
		if !own {
			if err := d.registry.Run(ctx, &topologies.Topology{Name: name}, nil); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		d.mu.Lock()
		delete(d.committed, name)
		if !own {
			delete(d.running, name)
		}
		d.mu.Unlock()
		d.settled.Broadcast()
	}
	return errors.Join(errs...)
}

// yield has this node stop what others may run by now: that comes before any change,
// as some take long. It says whether there was anything.
func (d *Deployments) yield(ctx context.Context) bool {
	stopped := d.registry.Yield(ctx)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range stopped {
		if c := d.committed[name]; c != nil {
			c.share.Agents = nil // so they run again once they are this node's again
		}
	}
	return len(stopped) > 0
}

// overdue are the definitions that the cluster does not keep any more.
func (d *Deployments) overdue(kept map[string]bool) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var out []string
	for name := range d.committed {
		if !kept[name] {
			out = append(out, name)
		}
	}
	return out
}

// took notes what became of a share.
func (d *Deployments) took(s *Share, err error) {
	d.mu.Lock()
	d.committed[s.Name] = &committed{*s, err, time.Now()}
	if r := d.running[s.Name]; r != nil {
		if r.shared {
			r.Nodes = s.Nodes
		}
		r.ReloadError, r.ReloadFailed = "", time.Time{}
		if err != nil {
			r.ReloadError, r.ReloadFailed = err.Error(), time.Now()
		}
	}
	d.mu.Unlock()
	d.settled.Broadcast()
}

// place notes where the agents of a definition run now.
func (d *Deployments) place(s *Share) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.running[s.Name]; r != nil && r.shared {
		r.Nodes = s.Nodes
	}
}

// apart refuses agents that this node runs already because a file names them. A file's
// topology of the same name is given to the cluster, which sluice deploy does.
func (d *Deployments) apart(s *Share) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, r := range d.running {
		if r.shared {
			continue // the cluster keeps both, and changes them one after the other
		}
		if name == s.Name {
			d.log.Warn("a cluster-wide topology replaces the file topology of the same name", "topology", name, "files", r.Files)
			continue
		}
		for _, a := range s.Agents {
			if slices.Contains(r.Agents, a) {
				return &ConfigError{Why: fmt.Sprintf("agent %q already runs on this node, from the files of %q; undeploy one of the two", a, name)}
			}
		}
	}
	return nil
}

// run has the node run its share of a definition.
func (d *Deployments) run(ctx context.Context, s *Share) error {
	def, t, err := d.loadStored(s.Text)
	if err != nil {
		return err
	}
	t.Name = s.Name
	t.Expand(s.Scaled)
	for i := range t.Agents {
		if slices.Contains(s.Ending, t.Agents[i].Name) {
			t.Agents[i].Sources = nil
		}
	}
	if err := d.apart(s); err != nil {
		return err
	}
	if err := d.registry.Run(ctx, t, s.Agents); err != nil {
		return err
	}
	def.Name = s.Name
	d.recordLoad(def, fmt.Sprint("version ", s.Version), nil)
	d.mu.Lock()
	defer d.mu.Unlock()
	r := newRunning(def, t, s.Since)
	r.shared, r.Origin, r.Version, r.Nodes = true, OriginAPI, s.Version, s.Nodes
	d.running[s.Name] = r
	return nil
}

// before is the version of a definition that runs, 0 for none, and what it says.
func (d *Deployments) before(name string) (version int, t *topologies.Topology) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.committed[name]; c != nil {
		version = c.share.Version
	}
	if r := d.running[name]; r != nil {
		t = r.topology
	}
	return version, t
}

// await returns when this node runs its part of a version, or of a later one;
// version 0 is none at all.
func (d *Deployments) await(ctx context.Context, name string, version int) error {
	return d.awaitShare(ctx, name, func(c *committed) (bool, error) {
		if c == nil {
			return version == 0, nil
		}
		return version > 0 && c.share.Version >= version, c.err
	})
}

// awaitShare waits until check is done with this node's share of a topology, or with nil if it has none, and returns its error.
func (d *Deployments) awaitShare(ctx context.Context, name string, check func(*committed) (done bool, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	defer context.AfterFunc(ctx, d.settled.Broadcast)()
	d.mu.Lock()
	defer d.mu.Unlock()
	for {
		if done, err := check(d.committed[name]); done {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("this node has not applied the change yet: %w", ctx.Err())
		}
		d.settled.Wait()
	}
}

// History are the last versions of a definition, the oldest first.
func (d *Deployments) History(name string) ([]Version, error) {
	if d.registry == nil {
		return nil, errNoCluster
	}
	versions := d.registry.Versions(name)
	if len(versions) == 0 {
		return nil, fmt.Errorf("topology %q: %w", name, ErrNotFound)
	}
	return versions, nil
}

// errNoCluster answers what only the controller can do.
var errNoCluster = errors.New("this node has no broker, so it stores no topology versions: start it with sluice serve")

// ScaleSink has so many instances of a sink run; 0 is what its definition says.
// It returns when those of this node do.
func (d *Deployments) ScaleSink(ctx context.Context, agent, sink string, instances int) error {
	if d.registry == nil {
		return errNoCluster
	}
	name, err := d.scalable(agent, sink)
	if err != nil {
		return err
	}
	if err := d.registry.ScaleSink(ctx, agent, sink, instances); err != nil {
		return fmt.Errorf("scale sink %s/%s: %w", agent, sink, err)
	}
	return d.awaitShare(ctx, name, func(c *committed) (bool, error) {
		if c == nil {
			return true, fmt.Errorf("topology %q: %w", name, ErrNotFound)
		}
		return c.share.Scaled[agent+"/"+sink] == instances, c.err
	})
}

// scalable finds the definition of a sink that can have several instances.
func (d *Deployments) scalable(agent, sink string) (name string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var agents []string
	for name, r := range d.running {
		a, ok := r.topology.Agent(agent)
		if !ok {
			for _, a := range r.topology.Agents {
				agents = append(agents, a.Name)
			}
			continue
		}
		if d.committed[name] == nil {
			return "", fmt.Errorf("agent %s comes from a file on this node's command line; deploy that file with sluice deploy first", agent)
		}
		if err := a.Scalable(sink); err != nil {
			return "", err
		}
		return name, nil
	}
	err = fmt.Errorf("agent %q: %w", agent, ErrNotFound)
	if near, ok := topologies.Nearest(agent, agents); ok {
		err = fmt.Errorf("%w; did you mean %q?", err, near)
	}
	return "", err
}
