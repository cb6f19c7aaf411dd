package config

import (
	"slices"

	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// AgentDir is where the store of an agent lies when nothing else is said: wherever its
// configuration keeps state and a store is, whatever the order of its components. A
// new one gets the first of these places that Flume does not empty.
func AgentDir(a *topologies.Agent, home string) (dir, why string, err error) {
	return storeplace.Of(a, home).Find()
}

// LinkStore leaves pointers to a's store where its channels have their checkpointDirs: it
// is found there once the channel that named its place is gone.
func LinkStore(a *topologies.Agent, home, store string) error {
	return storeplace.Of(a, home).Link(store)
}

// IsImageData reports whether the data directory is the one that sluice's image sets, and no choice of the user's.
func IsImageData(origins []Origin) bool {
	return slices.Contains(origins, Origin{"data", serverprops.ImageData, Variable("data")})
}
