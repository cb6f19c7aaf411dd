package node

import (
	"maps"
	"slices"

	"github.com/sluicehq/sluice/actors/tap"
)

// Taps samples the events of the node's agents.
func (n *Node) Taps() *tap.Hub { return n.taps }

func (n *Node) tappable() []tap.Component {
	n.mu.Lock()
	agents := maps.Clone(n.agents)
	n.mu.Unlock()
	var list []tap.Component
	for _, name := range slices.Sorted(maps.Keys(agents)) {
		list = append(list, tap.ComponentsOf(n.opt.Config.Name, agents[name].Definition())...)
	}
	return list
}
