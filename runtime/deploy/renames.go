package deploy

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// identifier is a Registry that recognizes renamed agents and components.
type identifier interface {
	// IDs returns the component IDs that t gets as the next version of its topology.
	IDs(t *topologies.Topology) (topologies.IDs, error)
}

// idsOf returns what the cluster stores with t, so that all nodes and hosts see the same renames.
func (d *Deployments) idsOf(t *topologies.Topology) (topologies.IDs, error) {
	if r, ok := d.registry.(identifier); ok {
		return r.IDs(t)
	}
	return nil, nil
}

// filesOf is topologies.Origin.Files for a definition that the node was started with.
func filesOf(def Definition) string {
	if def.Remote != nil {
		return strings.Join(def.Paths, "\n")
	}
	var paths []string
	for _, path := range def.Paths {
		info, err := os.Stat(path)
		if err == nil && !info.Mode().IsRegular() && !info.IsDir() || strings.HasPrefix(path, "/dev/") {
			return rand.Text() // what comes through a pipe may be any file
		}
		if abs, err := filepath.Abs(path); err == nil {
			path = abs
		}
		paths = append(paths, path)
	}
	return strings.Join(paths, "\n")
}
