package deploy_test

import (
	"context"
	"log/slog"
	"strings"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

var quiet = slog.New(slog.DiscardHandler)

// node accepts every topology and runs nothing.
type node struct{}

func healthy() *node { return &node{} }

func (n *node) Deploy(_ context.Context, t *topologies.Topology) (topologies.Plan, error) {
	return n.Plan(t)
}

func (*node) Plan(t *topologies.Topology) (topologies.Plan, error) { return planOf(t), nil }
func (*node) Undeploy(context.Context, string) error               { return nil }
func (*node) Registry() deploy.Registry                            { return nil }

func planOf(t *topologies.Topology) topologies.Plan { return topologies.Diff(nil, t) }

// load reads an agent from each line "agent NAME".
func load(d deploy.Definition) (*topologies.Topology, []topologies.Fault) {
	t := &topologies.Topology{Name: d.Name}
	for _, f := range d.Files {
		for line := range strings.SplitSeq(f.Text, "\n") {
			if name, ok := strings.CutPrefix(line, "agent "); ok {
				t.Agents = append(t.Agents, topologies.Agent{Name: name})
			}
		}
	}
	return t, nil
}

func definition(name, text string) deploy.Definition {
	return deploy.Definition{Name: name, Files: []deploy.File{{Name: name + ".conf", Text: text}}}
}
