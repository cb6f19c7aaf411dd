package admin

var (
	sharedBytes   = desc("sluice_store_shared_bytes", "Bytes in segments that partitions share, which wait for packing. At most 1 GiB.", "node")
	packingLogs   = desc("sluice_store_packing_logs", "Partitions and channels that wait for packing.", "node")
	packedBatches = desc("sluice_store_packed_batches_total", "Batches written into runs. One that is merged into a longer run counts again.", "node")
)

func (m meter) packing(node string, p Packing) {
	m.gauge(sharedBytes, float64(p.SharedBytes), node)
	m.gauge(packingLogs, float64(p.WaitingLogs), node)
	m.counter(packedBatches, p.Batches, node)
}
