package broker

import (
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
)

// nodeEnv is what every part of the broker has: its node's Env, and the actor to run under.
// It does not change once the parts have started.
type nodeEnv struct {
	Env
	under spawner
}

// Node is the number of this node.
func (e *nodeEnv) Node() int32 { return e.Settings.Node }

// logs are the names of all logs in the store.
func (e *nodeEnv) logs() map[string]bool {
	names := map[string]bool{}
	for _, name := range e.Store.Logs() {
		names[name] = true
	}
	return names
}

// belongs says whether this node has a replica of p, or is about to.
func (e *nodeEnv) belongs(p *controller.Partition) bool {
	return slices.Contains(p.Nodes(), e.Settings.Node)
}
