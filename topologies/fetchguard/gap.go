package fetchguard

import (
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// markTrailingGap returns data with a marker in place of its last batch if that has no records,
// and otherwise nil. franz-go passes such a batch without a word, so its caller would count the
// offsets as lag. The marker is a commit of no producer, seen only with kgo.KeepControlRecords.
func markTrailingGap(data []byte) []byte {
	var last record.Batch
	for rest := data; len(rest) > 0; {
		var err error
		if last, rest, err = record.Split(rest); err != nil {
			return nil // cut off by the broker, so more follows
		}
	}
	if len(last) != record.HeaderSize || last.Validate() != nil || last.Count() > 0 {
		return nil
	}
	build := record.Builder{At: -1, Control: true, Producer: -1, Epoch: -1}
	build.Add([]byte{0, 0, 0, 1}, make([]byte, 6))
	marker := build.Batch()
	record.SetBaseOffset(marker, last.LastOffset())
	record.SetLeaderEpoch(marker, last.LeaderEpoch())
	return slices.Concat(data[:len(data)-len(last)], marker)
}
