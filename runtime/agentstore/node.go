package agentstore

import (
	"errors"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
)

// Node describes a process that may run many agents: an edge host, or sluice serve.
type Node struct {
	Name string
	// Origins are where its topologies come from: the addresses of a cluster, or absolute paths of files.
	// A node with this Name and any one of them is the same node.
	Origins    []string
	Data, Home string // either may be empty
	InHome     string // the usual store, relative to Home
	MachineDir string // as in Request
}

// Store returns Data, or else the store in Home. If that would be new, it is the stopped one with
// which the node ran last, whose backlog and positions a new one would leave behind.
func (n Node) Store() (string, error) {
	if n.Data != "" {
		return absolute(n.Data), nil
	}
	if n.Home == "" {
		return "", errors.New("no --data, and no home directory; set one of them")
	}
	dir := absolute(filepath.Join(n.Home, n.InHome))
	if storedir.Exists(dir) {
		return dir, nil
	}
	for _, other := range n.registry().Stores() {
		if storedir.Exists(other) && !inUse(other) && lastUse(other).After(lastUse(dir)) {
			dir = other
		}
	}
	return dir, nil
}

// Remember lets a later Store find dir.
func (n Node) Remember(dir string) error {
	if len(n.Origins) == 0 {
		return nil
	}
	return n.registry().Add(dir, false)
}

func (n Node) registry() storeplace.Registry {
	r := storeplace.Registry{Machine: n.MachineDir, Home: n.Home}
	for _, origin := range n.Origins {
		r.Keys = append(r.Keys, "node "+n.Name+" of "+anyRelease(origin))
	}
	return r
}
