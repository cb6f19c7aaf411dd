package harness

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

const (
	// startMax bounds each step of a start: forming the cluster, and starting the components.
	startMax = 60 * time.Second
	// startAttempts is how many restarts of a component make the deployment fail.
	startAttempts = 5
)

// Problem is an error with its place in the user's topology.
type Problem struct {
	Pos           topologies.Pos
	Message, Hint string
}

// Problems are the reasons why a topology does not run.
type Problems []Problem

func (p Problems) Error() string {
	lines := make([]string, len(p))
	for i, problem := range p {
		lines[i] = problem.Message
	}
	return strings.Join(lines, "; ")
}

func (h *Harness) deploy(ctx context.Context) error {
	if err := h.awaitCluster(ctx); err != nil {
		return err
	}
	definition, err := deploy.ReadDefinition(deploy.Definition{}, h.File)
	if err != nil {
		return err
	}
	if _, err := h.nodes[0].client.Deploy(ctx, definition); err != nil {
		return h.relocate(err, definition)
	}
	var failed Problems
	state, done, err := h.Wait(ctx, startMax, func(s *State) bool {
		failed = nil
		for _, c := range s.Components() {
			if c.State == agent.Failed || c.State == agent.Backoff && c.Restarts >= startAttempts {
				failed = append(failed, Problem{Pos: h.position(c), Message: c.Trouble()})
			}
		}
		return len(failed) > 0 || s.Up()
	})
	switch {
	case err != nil:
		return err
	case len(failed) > 0:
		return failed
	case !done:
		return fmt.Errorf("the topology is not running after %s: %s", startMax, state.Describe())
	}
	return nil
}

// awaitCluster waits for all nodes, so that a replay places the agents on the same ones.
func (h *Harness) awaitCluster(ctx context.Context) error {
	_, done, err := h.Wait(ctx, startMax, func(*State) bool {
		c, err := h.nodes[0].client.Cluster(ctx)
		return err == nil && c.Controller >= 0 && len(c.Nodes) == len(h.nodes) &&
			!slices.ContainsFunc(c.Nodes, func(n admin.ClusterNode) bool { return n.State != "alive" })
	})
	if err == nil && !done {
		err = fmt.Errorf("the nodes formed no cluster within %s: %s", startMax, h.nodes[0].LogTail())
	}
	return err
}

// position is where the user's topology declares c.
func (h *Harness) position(c Component) topologies.Pos {
	if a, ok := h.Original.Agent(c.Agent); ok {
		for _, declared := range componentsOf(a)[c.Category] {
			if declared.Name == c.Name {
				return typePosition(&declared)
			}
		}
	}
	return topologies.Pos{}
}

func componentsOf(a *topologies.Agent) map[string][]topologies.Component {
	return map[string][]topologies.Component{"source": a.Sources, "channel": a.Channels, "sink": a.Sinks}
}

func typePosition(c *topologies.Component) topologies.Pos {
	if v, ok := c.Settings.Value("type"); ok && v.Pos.Line > 0 {
		return v.Pos
	}
	return c.Pos
}

// relocate moves a node's diagnostics from the rewritten file, which the user has never
// seen, to the same properties in the user's.
func (h *Harness) relocate(err error, deployed deploy.Definition) error {
	var bad *deploy.ConfigError
	if !errors.As(err, &bad) {
		return err
	}
	places := h.places(deployed)
	inRewritten := regexp.MustCompile(regexp.QuoteMeta(h.File) + `(:\d+){0,2}:? ?`)
	var problems Problems
	for _, f := range bad.Faults {
		if f.Severity == topologies.Error {
			message := fmt.Sprintf("the node refused the topology: %s [%s]", inRewritten.ReplaceAllString(f.Message, ""), f.Code)
			problems = append(problems, Problem{places[f.Pos.Line], message, f.Hint})
		}
	}
	if len(problems) == 0 {
		return err
	}
	return problems
}

// places maps the lines of the rewritten topology to those of the user's.
func (h *Harness) places(deployed deploy.Definition) map[int]topologies.Pos {
	places := map[int]topologies.Pos{}
	file := deployed.Files[0]
	rewritten, _, err := load.Read([]flume.File{{Name: file.Name, Data: []byte(file.Text)}}, load.Options{})
	if err != nil || rewritten == nil {
		return places
	}
	for i := range rewritten.Agents {
		a := &rewritten.Agents[i]
		original, ok := h.Original.Agent(a.Name)
		if !ok {
			continue
		}
		places[a.Pos.Line] = original.Pos
		for category, components := range componentsOf(a) {
			for _, c := range components {
				for _, was := range componentsOf(original)[category] {
					if was.Name == c.Name {
						addPlaces(places, &c, &was)
					}
				}
			}
		}
	}
	return places
}

func addPlaces(places map[int]topologies.Pos, c, original *topologies.Component) {
	places[c.Pos.Line] = typePosition(original)
	for name, v := range c.Settings.Values() {
		places[v.Pos.Line] = typePosition(original)
		if was, ok := original.Settings.Value(name); ok && was.Pos.Line > 0 {
			places[v.Pos.Line] = was.Pos
		}
	}
}
