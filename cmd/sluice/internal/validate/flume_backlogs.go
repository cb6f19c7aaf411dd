package validate

import (
	"cmp"
	"os"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/topologies"
)

// flumeBacklogs warns of events in Flume's files that the store lacks. Without data it looks
// for the store as sluice agent does.
func flumeBacklogs(t *topologies.Topology, data string) (faults []topologies.Fault) {
	home, _ := os.UserHomeDir()
	for i := range t.Agents {
		dir := cmp.Or(data, os.Getenv(config.Variable("data")))
		if dir == "" {
			dir, _, _ = config.AgentDir(&t.Agents[i], home) // unknown after an error, which agent reports
		}
		faults = append(faults, agent.FlumeBacklogs(&t.Agents[i], dir)...)
	}
	return faults
}
