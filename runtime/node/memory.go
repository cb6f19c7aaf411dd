package node

import "github.com/sluicehq/sluice/runtime/admin"

func (n *Node) memoryUse() *admin.MemoryUse {
	stats := n.memory.Stats()
	use := &admin.MemoryUse{Pools: map[string]admin.MemoryPool{}, Spills: stats.Spills, Evictions: stats.Evictions, InvalidBatches: stats.InvalidBatches}
	use.FetchedBytes, use.ZeroCopyBytes, use.VerifiedBytes = stats.FetchedBytes, stats.ZeroCopyBytes, n.store.VerifiedBytes()
	for name, p := range stats.Pools {
		use.Pools[name] = admin.MemoryPool{Limit: p.Limit, Used: p.Used, Waiting: p.Waiting, Waits: p.Waits, Refusals: p.Refusals}
	}
	return use
}
