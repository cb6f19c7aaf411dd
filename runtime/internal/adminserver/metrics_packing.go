package adminserver

import (
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

var (
	sharedBytes   = desc("sluice_store_shared_bytes", "Bytes in segments that partitions share, which wait for packing. At most 1 GiB.", "node")
	packingLogs   = desc("sluice_store_packing_logs", "Partitions and channels that wait for packing.", "node")
	packedBatches = desc("sluice_store_packed_batches_total", "Batches written into runs. One that is merged into a longer run counts again.", "node")
	pacedSeconds  = desc("sluice_store_paced_seconds_total", "Time during which small batches were delayed because packing was behind. A rate near 1 means that packing limits the producers.", "node")
)

func (m meter) packing(node string, p admin.Packing) {
	m.gauge(sharedBytes, float64(p.SharedBytes), node)
	m.gauge(packingLogs, float64(p.WaitingLogs), node)
	m.counter(packedBatches, p.Batches, node)
	m.seconds(pacedSeconds, time.Duration(p.PacedSeconds*float64(time.Second)), node)
}
