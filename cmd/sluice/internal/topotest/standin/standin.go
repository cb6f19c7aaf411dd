// Package standin rewrites a topology so that it can run in a test without touching
// production: every address is on loopback, and every path is in a scratch directory.
// It feeds the sources by their own protocols, and collects what the sinks deliver.
//
// The rewrite works by allow-list (kinds.StandIn): a kind or property without a rule never
// reaches the node. The stand-in servers run in this process, so they outlive the nodes.
package standin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// Input names the topology under test.
type Input struct {
	Paths []string // files or directories, as for sluice validate
	Agent string   // the one agent to run; empty means all
	// Env and Sys are all that ${env:NAME} and ${sys:key} see. The environment of this
	// process is never used.
	Env, Sys        map[string]string
	Lenient, Compat bool
}

// Options say how to run a topology with stand-ins.
type Options struct {
	Input
	// Dir is an empty scratch directory. The caller removes it after Close.
	Dir string
	// Nodes are the names of the test's nodes, and Brokers their Kafka addresses, which
	// must not change over a restart. The nodes need --auto-create-topics, and may start later.
	Nodes, Brokers []string
	// Headers names the sinks at which the test looks at headers. One whose format has
	// none is changed to a format that has.
	Headers []string
	// AllowJava keeps Java interceptors and selectors: the user's own code, which can reach
	// anything. The nodes then need --allow-exec and the class path. Otherwise they are refused.
	AllowJava bool
}

// Topology is a rewritten topology with its running stand-ins.
type Topology struct {
	// File is the YAML topology to deploy, with sluice serve or sluice deploy.
	File string
	// Environ is the whole environment for the nodes. It holds no credentials or proxies.
	Environ []string
	// Original is the user's topology, with the positions in its files. File has the same
	// agents and components under the same names.
	Original     *topologies.Topology
	Sources      []*Source
	Sinks        []*Sink
	Replacements []Replacement
	// Subjects are those of the schemas in File. With any, the nodes need --registry.
	Subjects []string

	closers []func() error
}

// Replacement is one difference between the user's topology and the one that runs.
type Replacement struct {
	Component string         `json:"component"` // "sink a1.k1"
	Pos       topologies.Pos `json:"-"`
	What      string         `json:"what"` // "hdfs.path = hdfs://nn/logs"; secrets are masked
	With      string         `json:"with"` // "a local directory"
	// Untested is true if the test says less about production because of it, as when a
	// component is swapped. It is false for a moved address or path.
	Untested bool `json:"untested"`
}

// String is the replacement as one line of a report.
func (r Replacement) String() string { return fmt.Sprintf("%s: %s -> %s", r.Component, r.What, r.With) }

// Source finds a source by "agent.name", or by its name alone if that is unique.
func (t *Topology) Source(name string) (*Source, error) {
	return find("source", name, t.Sources, func(s *Source) Ref { return s.Ref })
}

// Sink finds a sink by "agent.name", or by its name alone if that is unique.
func (t *Topology) Sink(name string) (*Sink, error) {
	return find("sink", name, t.Sinks, func(s *Sink) Ref { return s.Ref })
}

// Close stops the stand-ins. It leaves the scratch directory.
func (t *Topology) Close() error {
	var errs []error
	for _, closer := range slices.Backward(t.closers) {
		errs = append(errs, closer())
	}
	t.closers = nil
	return errors.Join(errs...)
}

// Ref names a component.
type Ref struct{ Agent, Name string }

// String is "agent.name".
func (r Ref) String() string { return r.Agent + "." + r.Name }

func (r Ref) is(name string) bool { return name == r.Name || name == r.String() }

func find[T any](what, name string, all []*T, ref func(*T) Ref) (*T, error) {
	var found *T
	var names, matches []string
	for _, c := range all {
		names = append(names, ref(c).String())
		if ref(c).is(name) {
			found, matches = c, append(matches, ref(c).String())
		}
	}
	switch len(matches) {
	case 0:
		return nil, fmt.Errorf("the topology has no %s %q; it has: %s", what, name, strings.Join(names, ", "))
	case 1:
		return found, nil
	}
	return nil, fmt.Errorf("several agents have a %s %q; write one of: %s", what, name, strings.Join(matches, ", "))
}
