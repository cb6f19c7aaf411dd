package standin

import (
	"errors"

	"github.com/sluicehq/sluice/topologies"
)

// Load reads the topology as Start does: without this process's environment, secret files
// or config filter commands. Its error lists all that is wrong, with places.
func Load(Input) (*topologies.Topology, error) { return nil, errors.ErrUnsupported }

// Start rewrites the topology into o.Dir and starts its stand-ins. It starts no node.
func Start(Options) (*Topology, error) { return nil, errors.ErrUnsupported }
