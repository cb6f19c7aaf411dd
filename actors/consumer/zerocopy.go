package consumer

import (
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// ZeroCopy lets the Read that follows leave large batches in their segment files, as
// Result.Files. They are valid until Free.
func (r *Reply) ZeroCopy() { r.fetch.files = new(persistence.FileBatches) }

// LimitCopied bounds the bytes that Read returns in Result.Records, as Limit does for all of them.
func (r *Reply) LimitCopied(maxBytes int) { r.fetch.copyMax = max(maxBytes, 1) }

func bytesInFiles(results []Result) (n int) {
	for i := range results {
		n += results[i].Size() - len(results[i].Records)
	}
	return n
}

// Size is the number of bytes in Records and Files.
func (r *Result) Size() int {
	n := len(r.Records)
	for i := range r.Files {
		n += r.Files[i].Size()
	}
	return n
}

// last is the last offset in Records and Files.
func (r *Result) last() record.Offset {
	last := lastOffset(r.Records)
	if n := len(r.Files); n > 0 {
		return max(last, r.Files[n-1].Last)
	}
	return last
}

func (t *traffic) addFiles(batches []persistence.FileBatch) {
	for i := range batches {
		t.records += int64(batches[i].Records)
		t.bytes += int64(batches[i].Size())
	}
}
