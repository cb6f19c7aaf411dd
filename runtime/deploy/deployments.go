package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/topologies"
)

// Loader makes a topology of a definition. It finds all faults at once; the
// topology is nil when they leave nothing that could run.
type Loader func(Definition) (*topologies.Topology, []topologies.Fault)

// ConfigError is a definition that cannot run, with all of its faults.
type ConfigError struct {
	Faults []topologies.Fault
	Why    string // where the faults alone do not tell
}

func (e *ConfigError) Error() string {
	var lines []string
	if e.Why != "" {
		lines = append(lines, e.Why)
	}
	for _, f := range e.Faults {
		if f.Severity == topologies.Error {
			lines = append(lines, f.String())
		}
	}
	return strings.Join(lines, "\n")
}

// Unwrap is ErrBadConfig.
func (e *ConfigError) Unwrap() error { return ErrBadConfig }

// Deployed is a definition that runs.
type Deployed struct {
	Name   string    `json:"name"`
	Files  []string  `json:"files,omitempty"`  // where it was read from
	Origin string    `json:"origin,omitempty"` // OriginAPI, OriginFiles or OriginRemote
	Agents []string  `json:"agents"`
	Topics []string  `json:"topics,omitempty"`
	Since  time.Time `json:"since"`
	// Version and Nodes are of a definition that the cluster keeps: which one
	// this is, and where its agents run.
	Version int               `json:"version,omitempty"`
	Nodes   map[string][]Host `json:"nodes,omitempty"`
	// Selectors are those of the agents that run on edge hosts; "" is all hosts.
	Selectors map[string]string `json:"selectors,omitempty"`
	// ReloadError is why a newer form of it was refused; the one before runs
	// on. ReloadFailed is when.
	ReloadError  string    `json:"reloadError,omitempty"`
	ReloadFailed time.Time `json:"reloadFailed,omitzero"`
	// Down: there is none before. The cluster keeps the definition, and this node does
	// not run its part of it; ReloadError is why.
	Down bool `json:"down,omitempty"`
	// NotRunning are its components that do not run, each with its node and the reason.
	// The admin API fills it.
	NotRunning []string `json:"notRunning,omitempty"`
}

// Deployments are the definitions that run on a node. Those that came over the
// API are kept by the cluster, which may be this node alone; without one they are
// kept in a folder and come back with the node.
type Deployments struct {
	node     Node
	registry Registry // nil: the node serves no topics
	load     Loader
	dir      string             // "" keeps nothing
	cipher   *encryption.Cipher // of the files in dir, or nil
	log      *slog.Logger
	audit    *audit.Log // may be nil

	changing sync.Mutex // one change at a time; guards no data
	wake     chan struct{}
	closing  sync.Once
	closed   chan struct{}
	mu       sync.Mutex // guards what is below
	settled  sync.Cond  // committed has changed
	running  map[string]*running
	// committed are the definitions that the cluster keeps.
	committed map[string]*committed
}

type running struct {
	def      Definition
	topology *topologies.Topology
	Deployed
	watched bool // its files are looked at for changes
	shared  bool // it is this node's share of what the cluster keeps
}

// NewDeployments are none so far.
func NewDeployments(node Node, load Loader, dir string, log *slog.Logger) *Deployments {
	d := &Deployments{node: node, load: load, dir: dir, log: log, running: map[string]*running{}, committed: map[string]*committed{}}
	d.settled.L, d.closed = &d.mu, make(chan struct{})
	return d
}

// List is what runs, or should, by name.
func (d *Deployments) List() []Deployed {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]Deployed, 0, len(d.running))
	for _, r := range d.running {
		out = append(out, r.Deployed)
	}
	for name, c := range d.committed {
		if d.running[name] == nil && c.err != nil && len(c.share.Agents) > 0 {
			out = append(out, c.down())
		}
	}
	for i := range out {
		out[i].ReloadError = topologies.Redact(out[i].ReloadError)
	}
	slices.SortFunc(out, func(a, b Deployed) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (d *Deployments) get(name string) (running, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r, ok := d.running[name]
	if !ok {
		return running{}, false
	}
	return *r, true
}

// Plan says what Deploy would do, and what there is to say about the files.
func (d *Deployments) Plan(def Definition) (topologies.Plan, []topologies.Fault, error) {
	t, faults, err := d.read(def)
	if err != nil {
		return topologies.Plan{}, faults, err
	}
	previous, _ := d.get(t.Name)
	faults = newWarnings(faults, def, previous.def)
	if d.registry != nil {
		_, old := d.before(t.Name)
		plan, err := d.registry.Plan(old, t)
		return plan, faults, err
	}
	plan, err := d.node.Plan(t)
	return plan, faults, err
}

func (d *Deployments) read(def Definition) (*topologies.Topology, []topologies.Fault, error) {
	if len(def.Files) == 0 {
		return nil, nil, &ConfigError{Why: "the definition has no file"}
	}
	t, faults := d.load(def)
	if t == nil || !def.Lenient && topologies.Failed(faults, def.Agent) {
		return nil, faults, &ConfigError{Faults: faults}
	}
	if len(t.Agents)+len(t.Topics)+len(t.Schemas) == 0 {
		return nil, faults, &ConfigError{Faults: faults, Why: "the definition has no runnable agent and no topic"}
	}
	if def.Name != "" {
		t.Name = def.Name
	}
	if def.IDs != nil {
		t.SetIDs(def.IDs)
	}
	if err := d.free(t); err != nil {
		return nil, faults, err
	}
	return t, faults, nil
}

// free refuses agents that another definition already runs: they would share
// their state.
func (d *Deployments) free(t *topologies.Topology) error {
	for _, other := range d.List() {
		if other.Name == t.Name || other.Down {
			continue
		}
		for _, a := range t.Agents {
			if slices.Contains(other.Agents, a.Name) {
				return &ConfigError{Why: fmt.Sprintf("agent %q already runs, deployed by %q; undeploy that first", a.Name, other.Name)}
			}
		}
		for _, topic := range t.Topics {
			if slices.Contains(other.Topics, topic.Name) {
				return &ConfigError{Why: fmt.Sprintf("topic %q is in topology %q; undeploy that first, the topic stays", topic.Name, other.Name)}
			}
		}
	}
	return nil
}

// How tells Deploy where a definition came from.
type How int

// The ways.
const (
	FromAPI   How = iota // kept with the node
	FromFiles            // named at the start; read again when they change
	restored
)

// Deploy runs def: all of it or nothing. On an error what ran before runs on.
func (d *Deployments) Deploy(ctx context.Context, def Definition, how How) (topologies.Plan, []topologies.Fault, error) {
	if how == FromAPI {
		return d.Apply(ctx, def, Options{})
	}
	d.changing.Lock()
	defer d.changing.Unlock()
	plan, faults, err := d.deploy(ctx, def, how, Options{})
	d.recordLoad(def, "from "+strings.Join(def.Paths, " "), err) // the API records its own, with the caller
	if err != nil {
		d.refused(def.Name, err)
	}
	return plan, faults, err
}

func (d *Deployments) deploy(ctx context.Context, def Definition, how How, o Options) (topologies.Plan, []topologies.Fault, error) {
	t, faults, err := d.read(def)
	if err != nil {
		return topologies.Plan{}, faults, err
	}
	if how == restored { // they are registered, and the registry may be down
		t.Schemas = nil
	}
	if how == FromFiles {
		t.Origin.Files = filesOf(def)
	}
	plan, err := d.node.Deploy(ctx, t)
	if err == nil {
		err = d.confirmLocal(ctx, t, plan, o)
	}
	if err != nil {
		return plan, faults, fmt.Errorf("deploy %s: %w", t.Name, err)
	}
	def.Name = t.Name
	d.logReplaced(t.Name, faults)
	r := newRunning(def, t, time.Now())
	r.Origin = originOf(def, how)
	r.watched = how == FromFiles && len(def.Paths) > 0 && def.Remote == nil
	d.mu.Lock()
	d.running[t.Name] = r
	d.mu.Unlock()
	if def.Remote != nil {
		def.Remote.Deployed(def.Files)
	}
	if how == FromAPI {
		if err := d.keep(def); err != nil {
			return plan, faults, fmt.Errorf("%s is running, but was not saved and will not survive a restart: %w", t.Name, err)
		}
	}
	return plan, faults, nil
}

func newRunning(def Definition, t *topologies.Topology, since time.Time) *running {
	r := &running{def: def, topology: t, Deployed: Deployed{Name: t.Name, Since: since, Files: def.Paths, Selectors: t.Selectors()}}
	for _, a := range t.Agents {
		r.Agents = append(r.Agents, a.Name)
	}
	for _, topic := range t.Topics {
		r.Topics = append(r.Topics, topic.Name)
	}
	return r
}

// refused notes why a newer form of a running definition does not run.
func (d *Deployments) refused(name string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r, ok := d.running[name]; ok {
		r.ReloadError, r.ReloadFailed = err.Error(), time.Now()
		d.log.Warn("reload rejected, the previous version is still running", "topology", name, "err", err)
	}
}

// Undeploy stops the definition called name and forgets it.
func (d *Deployments) Undeploy(ctx context.Context, name string) error {
	kept := d.kept(name)
	if _, ok := d.get(name); !ok && !kept {
		return fmt.Errorf("topology %q: %w", name, ErrNotFound)
	}
	if kept {
		if err := d.registry.Forget(ctx, name); err != nil {
			return fmt.Errorf("undeploy %s: %w", name, err)
		}
		return d.await(ctx, name, 0)
	}
	d.changing.Lock()
	defer d.changing.Unlock()
	if err := d.node.Undeploy(ctx, name); err != nil {
		return fmt.Errorf("undeploy %s: %w", name, err)
	}
	d.mu.Lock()
	delete(d.running, name)
	d.mu.Unlock()
	if d.dir == "" {
		return nil
	}
	if err := os.Remove(d.path(name)); errors.Is(err, os.ErrNotExist) {
		return nil // a file that the node was started with
	} else if err != nil {
		return err
	}
	return durable.SyncDir(d.dir)
}

// kept says whether the cluster keeps a definition.
func (d *Deployments) kept(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.committed[name] != nil
}

// Reload reads the files of the definition called name again and deploys what
// they say now.
func (d *Deployments) Reload(ctx context.Context, name string) (topologies.Plan, error) {
	r, ok := d.get(name)
	if !ok {
		return topologies.Plan{}, fmt.Errorf("topology %q: %w", name, ErrNotFound)
	}
	if r.def.Remote != nil {
		return d.reloadRemote(ctx, r.def)
	}
	if !r.watched {
		return topologies.Plan{}, fmt.Errorf("topology %q was not started from files on this node; deploy it again to change it", name)
	}
	def, err := ReadDefinition(r.def, r.def.Paths...)
	if err != nil {
		d.refused(name, err)
		return topologies.Plan{}, err
	}
	plan, _, err := d.Deploy(ctx, def, FromFiles)
	return plan, err
}

// Watched are the definitions whose files are on this machine, with the paths
// that were named.
func (d *Deployments) Watched() map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[string][]string{}
	for name, r := range d.running {
		if r.watched {
			out[name] = r.def.Paths
		}
	}
	return out
}

// Restore takes up what came over the API before the node was last stopped, and
// goes with the cluster from then on. One that no longer runs does not keep the
// others from it.
func (d *Deployments) Restore(ctx context.Context) error {
	if d.registry = d.node.Registry(); d.registry != nil {
		return errors.Join(d.follow(ctx), d.handOver(ctx))
	}
	return d.eachStored(func(_ string, def Definition) error {
		_, _, err := d.Deploy(ctx, def, restored)
		return err
	})
}

// handOver gives the cluster what was deployed while the node ran without a broker, and so is in
// the node's folder.
func (d *Deployments) handOver(ctx context.Context) error {
	return d.eachStored(func(path string, def Definition) error {
		if _, _, err := d.commit(ctx, def, d.registry.Commit, Options{}); err != nil {
			return err
		}
		return os.Remove(path)
	})
}

// eachStored calls use for each definition in the node's folder, also after a failure.
func (d *Deployments) eachStored(use func(path string, def Definition) error) error {
	if d.dir == "" {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(d.dir, "*.json"))
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range files {
		var def Definition
		text, err := d.readStored(path)
		if err == nil {
			err = json.Unmarshal(text, &def)
		}
		if err == nil {
			err = use(path, def)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", path, err))
		}
	}
	return errors.Join(errs...)
}

func (d *Deployments) path(name string) string {
	return filepath.Join(d.dir, url.PathEscape(name)+".json")
}

// keep writes def so that a crash leaves the old or the new form.
func (d *Deployments) keep(def Definition) error {
	if d.dir == "" {
		return nil
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	text, err := json.Marshal(def)
	if err != nil {
		return err
	}
	return durable.File{Path: d.path(def.Name)}.Replace(d.cipher.SealLine(text))
}
