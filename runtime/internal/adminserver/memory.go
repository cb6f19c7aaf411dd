package adminserver

import "github.com/sluicehq/sluice/runtime/internal/nodestats"

var (
	memoryLimit     = desc("sluice_memory_budget_bytes", "Size of a pool of the memory budget.", "node", "pool")
	memoryUsed      = desc("sluice_memory_used_bytes", "Bytes of the pool in use.", "node", "pool")
	memoryWaiting   = desc("sluice_memory_waiting", "Requests that wait for the pool now.", "node", "pool")
	memoryWaits     = desc("sluice_memory_waits_total", "Requests that have had to wait for the pool.", "node", "pool")
	memoryRefusals  = desc("sluice_memory_refusals_total", "Requests refused because the pool had no room for a producer, group, member, offset or transactional id.", "node", "pool")
	memorySpills    = desc("sluice_memory_spills_total", "Responses to slow consumers whose records were dropped from memory, to be read again.", "node")
	memoryEvictions = desc("sluice_memory_evictions_total", "Connections closed for stalling while others waited for their memory.", "node")
	invalidBatches  = desc("sluice_kafka_invalid_batches_total", "Produced batches that validation refused.", "node")
	fetchedBytes    = desc("sluice_kafka_fetch_bytes_total", "Bytes of batches in Fetch responses.", "node")
	zeroCopyBytes   = desc("sluice_kafka_fetch_zero_copy_bytes_total", "Bytes of batches that sendfile sent from the page cache.", "node")
	verifiedBytes   = desc("sluice_kafka_fetch_zero_copy_verified_bytes_total", "Bytes checksummed before sendfile because they were not recently written or verified.", "node")
)

func (m meter) memory(node string, use *nodestats.MemoryUse) {
	if use == nil {
		return
	}
	for name, p := range use.Pools {
		m.gauge(memoryLimit, float64(p.Limit), node, name)
		m.gauge(memoryUsed, float64(p.Used), node, name)
		m.gauge(memoryWaiting, float64(p.Waiting), node, name)
		m.counter(memoryWaits, p.Waits, node, name)
		m.counter(memoryRefusals, p.Refusals, node, name)
	}
	m.counter(memorySpills, use.Spills, node)
	m.counter(memoryEvictions, use.Evictions, node)
	m.counter(invalidBatches, use.InvalidBatches, node)
	m.counter(fetchedBytes, use.FetchedBytes, node)
	m.counter(zeroCopyBytes, use.ZeroCopyBytes, node)
	m.counter(verifiedBytes, use.VerifiedBytes, node)
}
