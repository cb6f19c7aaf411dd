package node

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
)

// startScrub starts the scrub, unless it is off or the node is stopping.
func (n *Node) startScrub() {
	c := n.opt.Config.Scrub.WithDefaults()
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.Interval <= 0 || n.draining || n.scrub.Load() != nil {
		return
	}
	n.scrub.Store(scrub.Start(scrub.Options{
		Store: n.store, Log: n.opt.Log, Tree: n.tree, Interval: c.Interval, Rate: c.Rate,
	}))
}

func (n *Node) stopScrub() {
	if s := n.scrub.Load(); s != nil {
		s.Stop()
	}
}

func (n *Node) scrubStatus() *admin.ScrubStatus {
	if s := n.scrub.Load(); s != nil {
		return new(admin.ScrubStatus(s.Stats()))
	}
	return nil
}
