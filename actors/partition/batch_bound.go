package partition

import (
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// batchUsual is up to where max.message.bytes is a good enough bound.
const batchUsual = 2 << 20

// FirstBatchBound is the memory to reserve for the batch that a Read at from
// begins with. It may wait for the disk.
func (r Ref) FirstBatchBound(from record.Offset) int {
	if r.remote(from) {
		return min(r.p.config.Load().MaxMessageBytes, tiered.MaxObjectBytes)
	}
	bound := int(min(int64(r.p.config.Load().MaxMessageBytes), r.Size()))
	if log := r.p.log.Load(); bound > batchUsual && log != nil && r.p.serving.Load() {
		bound = 0
		_ = log.Entries(from, func(e persistence.Entry) bool { // the Read reports errors
			bound = e.Bytes
			return !e.Records()
		})
	}
	return max(bound, record.HeaderSize)
}
