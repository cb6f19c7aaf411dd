package node

import "github.com/sluicehq/sluice/runtime/internal/faults"

// newFaults returns the node's registry of faults. Without --allow-chaos it has no injectors.
func newFaults(n *Node) *faults.Registry {
	r := faults.NewRegistry(n.opt.Config.Name, n.opt.Log)
	if !n.opt.Config.AllowChaos {
		return r
	}
	registerLocalFaults(r, n)
	return r
}

// Faults holds the faults that were injected into this node.
func (n *Node) Faults() *faults.Registry { return n.faults }
