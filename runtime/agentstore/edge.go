package agentstore

import (
	"errors"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/storeplace"
)

// EdgeHost describes an agent that runs what a cluster deploys.
type EdgeHost struct {
	Name       string
	Addresses  []string // of the cluster
	Data, Home string   // either may be empty
	MachineDir string   // as in Request
}

// Store returns Data, or else the store in Home. If that would be new, it is the stopped one with
// which the host ran last, whose backlog and positions a new one would leave behind.
func (h EdgeHost) Store() (string, error) {
	if h.Data != "" {
		return absolute(h.Data), nil
	}
	if h.Home == "" {
		return "", errors.New("no --data, and no home directory")
	}
	dir := filepath.Join(h.Home, ".sluice", "edge")
	if persistence.Exists(dir) {
		return dir, nil
	}
	for _, other := range h.registry().Stores() {
		if persistence.Exists(other) && !inUse(other) && lastUse(other).After(lastUse(dir)) {
			dir = other
		}
	}
	return dir, nil
}

// Remember lets a later Store find dir.
func (h EdgeHost) Remember(dir string) error { return h.registry().Add(dir, false) }

func (h EdgeHost) registry() storeplace.Registry {
	r := storeplace.Registry{Machine: h.MachineDir, Home: h.Home}
	for _, address := range h.Addresses {
		r.Keys = append(r.Keys, "edge host "+h.Name+" of "+address)
	}
	return r
}
