package agent

import "github.com/sluicehq/sluice/actors/channel"

// snapshot asks a channel for its counts; g.mu is held. One that a fault has suspended would
// only delay the status, so its last answer stands in: zeros would look like lost events.
func (g *Agent) snapshot(path string, p channelPart) (s channel.Snapshot, current bool) {
	tree := g.env.Tree
	if tree.Suspended(path) {
		return g.lastSnapshots[path], false
	}
	s, err := p.inspect()
	if err == nil && tree.Faults() != nil {
		if g.lastSnapshots == nil {
			g.lastSnapshots = map[string]channel.Snapshot{}
		}
		g.lastSnapshots[path] = s
	}
	return s, err == nil
}
