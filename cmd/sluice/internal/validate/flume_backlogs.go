package validate

import (
	"cmp"
	"context"
	"os"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/agentstore"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// flumeBacklogs warns of events in Flume's files that the store lacks, and of a store among those
// files. Without data it looks for the store as sluice agent does.
func flumeBacklogs(ctx context.Context, t *topologies.Topology, def deploy.Definition, uris []string, data string) (faults []topologies.Fault) {
	home, _ := os.UserHomeDir()
	for i := range t.Agents {
		dir := cmp.Or(data, os.Getenv(config.Variable("data")))
		places, fixed := storeplace.Of(&t.Agents[i], home), dir != ""
		if dir = storeplace.Follow(dir); !fixed {
			dir = agentstore.Guess(ctx, agentstore.Request{Agent: &t.Agents[i], Definition: def, URIs: uris, Home: home})
		}
		faults = append(faults, places.Exposed(dir, fixed)...)
		faults = append(faults, agent.FlumeBacklogs(&t.Agents[i], dir)...)
	}
	return faults
}
