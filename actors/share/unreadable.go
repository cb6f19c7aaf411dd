package share

import (
	"log/slog"

	"github.com/sluicehq/sluice/persistence/record"
)

// dropUnreadable leaves out batches that no consumer could read, and those without
// records. Their offsets become a gap, which the group archives without delivering it.
func (f *found) dropUnreadable(log *slog.Logger) {
	kept, from, size := 0, 0, 0
	for i, end := range f.ends {
		b := record.Batch(f.batches[from:end])
		from = end
		if b.Count() == 0 { // up to 2^31 offsets, each of which a client would acknowledge
			continue
		}
		if _, err := b.Scan(nil); err != nil {
			log.Warn("share group skips a corrupt batch", "group", f.part.group, "partition", f.part.ref.ID(),
				"first_offset", int64(b.BaseOffset()), "last_offset", int64(b.LastOffset()), "err", err)
			f.unreadable = append(f.unreadable, f.ranges[i])
			continue
		}
		if kept < i {
			copy(f.batches[size:], b)
		}
		size += len(b)
		f.ranges[kept], f.ends[kept] = f.ranges[i], size
		kept++
	}
	f.batches, f.ranges, f.ends = f.batches[:size], f.ranges[:kept], f.ends[:kept]
}
