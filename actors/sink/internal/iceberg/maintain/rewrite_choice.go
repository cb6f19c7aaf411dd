package maintain

import (
	"cmp"
	"slices"
	"time"

	"github.com/apache/iceberg-go"
)

// Limits of a rewrite. Commits wait for it, so it should take seconds.
const (
	maxTargetBytes   = 128 << 20
	maxRewriteFiles  = 100        // that are read; each takes a request or more
	maxMergedDeletes = 16_000_000 // positions
)

const (
	// mergeFactor files of one size tier make a file of the next, so a row is rewritten once for each tier.
	mergeFactor = 10
	sizeTiers   = 5
	// settleTime is how long a partition must have had no new file before its last small files are merged.
	settleTime = time.Hour
)

// dataFile is a live data file that may be rewritten.
type dataFile struct {
	iceberg.DataFile
	deleted int64 // a row counts again for each delete file that has it
}

// liveBytes estimates the file's size after a rewrite.
func (f dataFile) liveBytes() int64 {
	switch {
	case f.deleted >= f.Count():
		return 0
	case f.deleted == 0:
		return f.FileSizeBytes()
	}
	return 1 + int64(float64(f.FileSizeBytes())*float64(f.Count()-f.deleted)/float64(f.Count()))
}

// deleteFile is a live position delete file.
type deleteFile struct {
	iceberg.DataFile
	dataFiles []string // the live ones in which it deletes rows
}

// partition is the files of one partition of one spec.
type partition struct {
	key     string
	data    []dataFile
	deletes []deleteFile
	changed time.Time // when it got its newest data file
	frozen  bool      // it has deletes that a rewrite could not apply
}

// rewrite replaces files of one partition by at most one.
type rewrite struct {
	partition *partition
	data      []dataFile   // their live rows go to a new data file
	merge     []deleteFile // their positions go to a new delete file; only without data
	drop      []deleteFile // they have no data file left afterwards
}

// chooseRewrite returns the first thing to do in a partition, or nil. Each rewrite leaves fewer files
// or fewer deleted rows, so repeating it comes to an end.
func chooseRewrite(p *partition, targetBytes int64, now time.Time) *rewrite {
	if p.frozen {
		return nil
	}
	w := &rewrite{partition: p, data: muchDeleted(p.data, targetBytes)}
	if w.data == nil {
		w.merge = tooManyDeletes(p.deletes)
	}
	if w.data == nil && w.merge == nil {
		w.data = smallFiles(p.data, targetBytes, now.Sub(p.changed) >= settleTime)
	}
	for _, d := range p.deletes {
		if !slices.ContainsFunc(d.dataFiles, func(location string) bool { return !w.replaces(location) }) {
			w.drop = append(w.drop, d)
		}
	}
	if w.data == nil && w.merge == nil && w.drop == nil {
		return nil
	}
	return w
}

func (w *rewrite) replaces(location string) bool {
	return slices.ContainsFunc(w.data, func(f dataFile) bool { return f.FilePath() == location })
}

// muchDeleted returns files of which a third or more is deleted. One that is far above the target waits
// until little enough of it is left.
func muchDeleted(files []dataFile, targetBytes int64) []dataFile {
	due := selectBySize(files, func(f dataFile) bool { return 3*f.deleted >= f.Count() && f.liveBytes() <= 2*maxTargetBytes })
	if len(due) == 0 {
		return nil
	}
	return due[:max(1, fitting(due, targetBytes))]
}

func tooManyDeletes(all []deleteFile) []deleteFile {
	if len(all) < mergeFactor {
		return nil
	}
	files := slices.DeleteFunc(slices.Clone(all), func(d deleteFile) bool { return len(d.dataFiles) == 0 })
	slices.SortStableFunc(files, func(a, b deleteFile) int { return cmp.Compare(a.Count(), b.Count()) })
	var positions int64
	n := 0
	for n < min(len(files), maxRewriteFiles) && positions+files[n].Count() <= maxMergedDeletes {
		positions += files[n].Count()
		n++
	}
	if n < mergeFactor {
		return nil
	}
	return files[:n]
}

// smallFiles returns none, or at least two files. A file of half the target is large enough.
func smallFiles(files []dataFile, targetBytes int64, settled bool) []dataFile {
	small := selectBySize(files, func(f dataFile) bool { return f.liveBytes() < targetBytes/2 })
	if settled {
		if rest := worthMerging(small[:fitting(small, targetBytes)], targetBytes); rest != nil {
			return rest
		}
	}
	for len(small) > 0 {
		first := tierOf(small[0], targetBytes)
		end := slices.IndexFunc(small, func(f dataFile) bool { return tierOf(f, targetBytes) != first })
		if end < 0 {
			end = len(small)
		}
		if n := fitting(small[:end], targetBytes); n >= mergeFactor || n < end {
			return small[:n]
		}
		small = small[end:]
	}
	return nil
}

// tierOf is 0 from a tenth of the target, 1 from a hundredth, and so on.
func tierOf(f dataFile, targetBytes int64) int {
	tier := 0
	for least := targetBytes / mergeFactor; f.liveBytes() < least && tier < sizeTiers-1; least /= mergeFactor {
		tier++
	}
	return tier
}

// worthMerging leaves out files that are far larger than all before them together. Otherwise
// a topic with a record every other hour would have its whole table rewritten each time.
func worthMerging(ascending []dataFile, targetBytes int64) []dataFile {
	var worth []dataFile
	var before int64
	for i, f := range ascending {
		if i > 0 && f.liveBytes() <= max(mergeFactor*before, targetBytes/100) {
			worth = ascending[:i+1]
		}
		before += f.liveBytes()
	}
	return worth
}

// selectBySize returns the smallest first.
func selectBySize(files []dataFile, selected func(dataFile) bool) []dataFile {
	var out []dataFile
	for _, f := range files {
		if selected(f) {
			out = append(out, f)
		}
	}
	slices.SortStableFunc(out, func(a, b dataFile) int { return cmp.Compare(a.liveBytes(), b.liveBytes()) })
	return out
}

// fitting counts the leading files that one rewrite can take.
func fitting(files []dataFile, targetBytes int64) int {
	n := 0
	for n < min(len(files), maxRewriteFiles) && files[n].liveBytes() <= targetBytes {
		targetBytes -= files[n].liveBytes()
		n++
	}
	return n
}
