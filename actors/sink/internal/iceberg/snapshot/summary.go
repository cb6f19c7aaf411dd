package snapshot

import (
	"strconv"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
)

// counters are those of a snapshot's summary. Each is the end of up to three keys.
var counters = []struct {
	name    string
	removal string // how the key for what was removed begins
	total   bool
}{
	{"data-files", "deleted-", true},
	{"records", "deleted-", true},
	{"files-size", "removed-", true},
	{"delete-files", "removed-", true},
	{"position-deletes", "removed-", true},
	{"equality-deletes", "removed-", true},
	{"position-delete-files", "removed-", false},
	{"equality-delete-files", "removed-", false},
}

// summary counts what a snapshot changes. Engines answer count(*) and plan joins from it.
type summary struct {
	added, removed map[string]int64 // by the name of a counter
	partitions     map[string]bool
}

func newSummary() summary {
	return summary{added: map[string]int64{}, removed: map[string]int64{}, partitions: map[string]bool{}}
}

func (s summary) add(files []iceberg.DataFile) {
	for _, f := range files {
		s.count(s.added, f)
	}
}

func (s summary) remove(f iceberg.DataFile) { s.count(s.removed, f) }

func (s summary) count(counts map[string]int64, f iceberg.DataFile) {
	s.partitions[datafile.PartitionKey(f)] = true
	counts["files-size"] += f.FileSizeBytes()
	switch f.ContentType() {
	case iceberg.EntryContentData:
		counts["data-files"]++
		counts["records"] += f.Count()
	case iceberg.EntryContentPosDeletes:
		counts["delete-files"]++
		counts["position-delete-files"]++
		counts["position-deletes"] += f.Count()
	case iceberg.EntryContentEqDeletes:
		counts["delete-files"]++
		counts["equality-delete-files"]++
		counts["equality-deletes"] += f.Count()
	}
}

// finish leaves out a total that the parent does not have.
func (s summary) finish(operation string, parent *catalog.Snapshot) map[string]string {
	out := map[string]string{"operation": operation, "changed-partition-count": strconv.Itoa(len(s.partitions))}
	for _, c := range counters {
		added, removed := s.added[c.name], s.removed[c.name]
		if added > 0 {
			out["added-"+c.name] = strconv.FormatInt(added, 10)
		}
		if removed > 0 {
			out[c.removal+c.name] = strconv.FormatInt(removed, 10)
		}
		var total int64
		var err error
		if parent != nil {
			total, err = strconv.ParseInt(parent.Summary["total-"+c.name], 10, 64)
		}
		total += added - removed
		if c.total && err == nil && total >= 0 {
			out["total-"+c.name] = strconv.FormatInt(total, 10)
		}
	}
	return out
}
