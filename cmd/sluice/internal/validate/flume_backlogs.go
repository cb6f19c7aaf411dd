package validate

import (
	"cmp"
	"os"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// flumeBacklogs warns of events in Flume's files that the store lacks, and of a store among those
// files. Without data it looks for the store as sluice agent does.
func flumeBacklogs(t *topologies.Topology, data string) (faults []topologies.Fault) {
	home, _ := os.UserHomeDir()
	for i := range t.Agents {
		dir := cmp.Or(data, os.Getenv(config.Variable("data")))
		places, fixed := storeplace.Of(&t.Agents[i], home), dir != ""
		if dir = storeplace.Follow(dir); !fixed {
			dir, _, _ = places.Find() // unknown after an error, which agent reports
		}
		faults = append(faults, places.Exposed(dir, fixed)...)
		faults = append(faults, agent.FlumeBacklogs(&t.Agents[i], dir)...)
	}
	return faults
}
