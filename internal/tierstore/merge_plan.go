package tierstore

import (
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// SmallObjectBytes is the size below which an uploaded object is merged.
	SmallObjectBytes = 256 << 10
	// maxMergedBytes bounds the batches of a merged object, which is built in memory.
	maxMergedBytes = 8 << 20
	// maxMergeDelay is Kafka's default segment.ms, by which its records may outlive retention too.
	maxMergeDelay = 7 * 24 * time.Hour
	// A merged object spans at most one retentionShare-th of the retention.
	retentionShare = 10

	// A merge of fewer than minSources objects is not worth its requests.
	minSources, maxSources = 4, 2048
	// maxInterimSources keeps the objects that wait for their final merge within a manifest.
	maxInterimSources = 64
)

// level says how an object was made. Merges only raise it, so they copy a record at most twice.
type level int8

const (
	uploaded level = iota
	interim        // merged from uploads, while its group could still grow
	final
)

// MergeLimits bound a merged object. As it expires whole, they also bound what outlives retention.
type MergeLimits struct {
	Bytes int64
	Delay time.Duration // see Extent.Delay
}

// MergeLimitsFor returns the limits for a topic. A negative retention is unlimited.
func MergeLimitsFor(objectBytes, retentionBytes int64, retentionAge time.Duration) MergeLimits {
	limits := MergeLimits{Bytes: min(objectBytes, maxMergedBytes), Delay: maxMergeDelay}
	if retentionBytes >= 0 {
		limits.Bytes = min(limits.Bytes, retentionBytes/retentionShare)
	}
	if retentionAge >= 0 {
		limits.Delay = min(limits.Delay, retentionAge/retentionShare)
	}
	return limits
}

// mergePlan is the next merge of a partition.
type mergePlan struct {
	sources []Extent // consecutive; none if no merge is due
	level   level    // of the result
	// resume is where the next plan begins: no object below it will be merged after this merge.
	resume record.Offset
}

// planMerge divides objects into groups that each fit one object, and plans the first merge.
// A group that the next object does not fit is merged for good. The last group may still grow, so
// only its new uploads are merged.
//
// Objects outside the incarnation in stay: other clusters may read them, and would look for their
// replacement only in their own directory.
func planMerge(objects []Extent, in IncarnationID, limits MergeLimits) (plan mergePlan) {
	for len(objects) > 0 {
		n := groupLength(objects, in, limits)
		if n == len(objects) {
			return mergePlan{sources: newUploads(objects), level: interim, resume: objects[0].First}
		}
		n = max(n, 1)
		plan.resume = objects[n-1].End
		if n >= minSources {
			plan.sources, plan.level = objects[:n], final
			return plan
		}
		objects = objects[n:]
	}
	return plan
}

// groupLength counts the first objects that can become one.
func groupLength(objects []Extent, in IncarnationID, limits MergeLimits) int {
	group, interims := objects[0], 0
	for n, o := range objects {
		mergeable := o.Level == interim || o.Level == uploaded && o.Bytes < SmallObjectBytes
		if !mergeable || o.ID.Incarnation != in || n == maxSources || interims == maxInterimSources {
			return n
		}
		if n > 0 {
			if !limits.allow(group, o) {
				return n
			}
			group = group.joined(o)
		}
		if o.Level == interim {
			interims++
		}
	}
	return len(objects)
}

// allow reports whether next may join group.
func (l MergeLimits) allow(group, next Extent) bool {
	delay := l.Delay.Milliseconds()
	return next.First == group.End && // a gap between objects is known only by their offsets
		(next.Stored == 0) == (group.Stored == 0) &&
		group.Bytes+next.Bytes <= l.Bytes &&
		next.newerBy(group) <= delay-group.Delay && next.Delay <= delay
}

// newerBy is how many ms later than other e may expire.
func (e Extent) newerBy(other Extent) int64 { return max(e.Age-other.Age, e.Stored-other.Stored, 0) }

// joined returns the span and times of e and next as one object.
func (e Extent) joined(next Extent) Extent {
	e.Delay = max(e.Delay+next.newerBy(e), next.Delay)
	e.Age, e.Stored = max(e.Age, next.Age), max(e.Stored, next.Stored)
	e.add(next.Span)
	return e
}

// newUploads returns the objects after the last merged one, if they are worth a merge.
func newUploads(group []Extent) []Extent {
	first := len(group)
	for first > 0 && group[first-1].Level == uploaded {
		first--
	}
	if len(group)-first < minSources {
		return nil
	}
	return group[first:]
}
