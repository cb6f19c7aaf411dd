package agent

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// Rewind moves the positions of a source of a, which does not run. dir is the directory of store.
func Rewind(ctx context.Context, sources source.Kinds, store *persistence.Store, dir string, a *topologies.Agent, name string, r rewind.Request) ([]rewind.Move, error) {
	a, err := OpenIdentities(dir, nil).byName(a)
	if err != nil {
		return nil, err
	}
	c, err := sourceToRewind(a, name)
	if err != nil {
		return nil, err
	}
	var required []string
	for _, channel := range a.Channels {
		if slices.Contains(c.Channels, channel.Name) && !slices.Contains(c.Settings.List("selector.optional"), channel.Name) {
			required = append(required, channel.StateName())
		}
	}
	stopped := &scope{name: a.Name, identity: a.Identity}
	spec := &source.Spec{
		Agent: a.Name, Name: c.Name, Settings: stopped.sourceSettings(c), Compat: a.Compat,
		Dir: filepath.Join(dir, "agents", a.StateName(), c.StateName()), AgentIdentity: a.Identity, Identity: c.Identity,
		Kinds: sources, Store: store, Log: slog.New(slog.DiscardHandler),
	}
	moves, err := spec.Rewind(ctx, required, r)
	if err != nil {
		return nil, fmt.Errorf("source %s: %w", name, err)
	}
	return moves, nil
}

func sourceToRewind(a *topologies.Agent, name string) (*topologies.Component, error) {
	var names []string
	for i := range a.Sources {
		if a.Sources[i].Name == name {
			return &a.Sources[i], nil
		}
		names = append(names, a.Sources[i].Name)
	}
	for _, c := range a.Channels {
		switch {
		case c.Name != name && len(names) > 0:
		case c.Kind.Name == "kafka":
			return nil, fmt.Errorf("%s is a Kafka channel, whose position is in its group; move that with sluice group seek", c.Name)
		case c.Kind.Name == "topic":
			return nil, fmt.Errorf("%s is a topic channel; to read its topic again, undeploy the topology and delete the topic sluice.state.AGENT.CHANNEL", c.Name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("agent %s has no sources; check -n", a.Name)
	}
	return nil, fmt.Errorf("agent %s has no source %q; it has %s", a.Name, name, strings.Join(names, ", "))
}
