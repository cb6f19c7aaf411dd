// Package harness runs one test's topology: its stand-ins, and its nodes as child
// processes. It sends events, injects faults, and reports what the nodes are doing.
package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/sluicehq/sluice/cmd/sluice/internal/localnode"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Options say what to run.
type Options struct {
	File  *testfile.File
	Nodes int
	// Headers names the sinks at which the test looks at headers.
	Headers []string
	// JavaArgs are the nodes' flags for Java plugins. Without any, plugins are refused.
	JavaArgs []string
}

// Harness is a running topology.
type Harness struct {
	*standin.Topology
	Dir string

	janitor *localnode.Janitor
	nodes   []*node
	topics  *topics
	schemas schemas
}

// node is a node with what the harness has done to it.
type node struct {
	*localnode.Node
	client   *admin.Client
	registry string // its address; "" if the topology declares no schema
	// fault is held while a kill or pause lasts, so that two take turns.
	fault sync.Mutex

	mu      sync.Mutex
	stopped bool         // killed or paused on purpose
	last    admin.Status // its latest answer
}

// New makes the harness's directory. The caller must call Close.
func New(janitorArgs []string) (*Harness, error) {
	janitor, err := localnode.StartJanitor(janitorArgs...)
	if err != nil {
		return nil, err
	}
	return &Harness{Dir: janitor.Dir, janitor: janitor}, nil
}

// Start returns when every source of the topology runs.
func (h *Harness) Start(ctx context.Context, o Options) error {
	if err := h.plan(o); err != nil {
		return err
	}
	for _, n := range h.nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	for _, n := range h.nodes {
		if err := n.Await(ctx); err != nil {
			return err
		}
	}
	if err := h.deploy(ctx); err != nil || len(h.Subjects) == 0 {
		return err
	}
	return h.schemas.load(ctx, h.nodes[0].registry, h.Subjects)
}

// plan chooses the nodes' ports and starts the stand-ins.
func (h *Harness) plan(o Options) error {
	nodes, err := localnode.Plan(h.Dir, o.Nodes)
	if err != nil {
		return err
	}
	with := standin.Options{
		Input: o.File.Input(),
		Dir:   filepath.Join(h.Dir, "standins"), Headers: o.Headers, AllowJava: len(o.JavaArgs) > 0,
	}
	for _, n := range nodes {
		with.Nodes, with.Brokers = append(with.Nodes, n.Name), append(with.Brokers, n.Kafka)
	}
	if err := os.Mkdir(with.Dir, 0o700); err != nil {
		return err
	}
	if h.Topology, err = standin.Start(with); err != nil {
		return err
	}
	h.topics = &topics{brokers: with.Brokers}
	for _, n := range nodes {
		// Never nil, which would inherit this process's environment.
		n.Env, n.Dir, n.Janitor = append([]string{}, h.Environ...), h.Dir, h.janitor
		n.Args = append(n.Args, "--store-min-free", "0", "--group-initial-rebalance-delay", "0s")
		n.Args = append(n.Args, o.JavaArgs...)
		client, err := admin.NewClient("http://" + n.HTTP)
		if err != nil {
			return err
		}
		var registry string
		if len(h.Subjects) > 0 {
			if registry, err = freeport.Addr(); err != nil {
				return err
			}
			n.Args = append(n.Args, "--registry", registry)
		}
		h.nodes = append(h.nodes, &node{Node: n, client: client, registry: registry})
	}
	return nil
}

// NodeNames are n1, n2 and so on.
func (h *Harness) NodeNames() []string {
	names := make([]string, len(h.nodes))
	for i, n := range h.nodes {
		names[i] = n.Name
	}
	return names
}

// Close kills the nodes, which ends their faults, and stops the stand-ins. The janitor then
// removes the directory, unless it was told to keep it.
func (h *Harness) Close() error {
	for _, n := range h.nodes {
		n.Kill()
	}
	var errs []error
	if h.Topology != nil {
		h.topics.close()
		errs = append(errs, h.Topology.Close())
	}
	if err := h.janitor.Close(); err != nil {
		errs = append(errs, fmt.Errorf("remove %s: %w", h.Dir, err))
	}
	return errors.Join(errs...)
}
