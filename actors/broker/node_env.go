package broker

import (
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
)

// nodeEnv is what every part of the broker has: its node's Env, and the actor to run under.
type nodeEnv struct {
	env   Env
	under spawner
}

// Node is the number of this node.
func (e *nodeEnv) Node() int32 { return e.env.Settings.Node }

// Settings are what the broker was started with.
func (e *nodeEnv) Settings() Settings { return e.env.Settings }

// Clustered reports whether other nodes may replicate this node's partitions.
func (e *nodeEnv) Clustered() bool { return e.env.Exchange != nil }

// FreeBytes is what the volume of the node's directory has left; 0 where that is
// not known.
func (e *nodeEnv) FreeBytes() int64 {
	figures, err := e.env.Store.Figures()
	if err != nil {
		return 0
	}
	return figures.Free
}

// VolumeBytes is the size of the volume of the node's directory; 0 if it is unknown.
func (e *nodeEnv) VolumeBytes() int64 {
	figures, err := e.env.Store.Figures()
	if err != nil {
		return 0
	}
	return figures.Total
}

// logs are the names of all logs in the store.
func (e *nodeEnv) logs() map[string]bool {
	names := map[string]bool{}
	for _, name := range e.env.Store.Logs() {
		names[name] = true
	}
	return names
}

// belongs says whether this node has a replica of p, or is about to.
func (e *nodeEnv) belongs(p *controller.Partition) bool {
	return slices.Contains(p.Nodes(), e.env.Settings.Node)
}
