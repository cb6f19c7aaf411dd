package requeststats

import (
	"math"
	"math/bits"
	"time"
)

// Each power of two of microseconds is split into subBuckets. The last bucket ends after 71
// minutes, and also takes what is longer.
const (
	subBucketBits  = 3
	subBuckets     = 1 << subBucketBits
	latencyBuckets = 30 * subBuckets
)

// Histogram counts durations in buckets that are an eighth of their start wide, or less.
type Histogram [latencyBuckets]int64

func bucketOf(took time.Duration) int {
	micros := uint64(max(0, took.Microseconds()))
	shift := max(0, bits.Len64(micros)-subBucketBits-1)
	return min(shift*subBuckets+int(micros>>shift), latencyBuckets-1)
}

func bucketStart(bucket int) time.Duration {
	shift := max(0, bucket/subBuckets-1)
	return time.Duration(bucket-shift*subBuckets) << shift * time.Microsecond
}

// Count is the number of durations.
func (h Histogram) Count() (count int64) {
	for _, n := range h {
		count += n
	}
	return count
}

// Since returns what was added after an earlier state of h.
func (h Histogram) Since(earlier Histogram) Histogram {
	for i := range h {
		h[i] -= earlier[i]
	}
	return h
}

// Quantile returns the middle of the bucket that holds the quantile q, or false if h is empty.
func (h Histogram) Quantile(q float64) (time.Duration, bool) {
	rank := max(1, int64(math.Ceil(q*float64(h.Count()))))
	for bucket, n := range h {
		if rank -= n; rank <= 0 {
			return (bucketStart(bucket) + bucketStart(bucket+1)) / 2, true
		}
	}
	return 0, false
}
