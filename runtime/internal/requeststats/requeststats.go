// Package requeststats counts a node's Kafka requests, their errors and their latency, and
// decides which refusals are logged.
package requeststats

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	maxVersion = 31
	// Error codes outside this range count as UNKNOWN_SERVER_ERROR, which is minCode.
	minCode, maxCode = -1, 254
)

// Recorder is shared by the listeners of a node. Its size does not depend on what clients
// send. The zero value is ready for concurrent use.
type Recorder struct {
	// Refusals limits the log lines about refused requests.
	Refusals LogLimiter

	apis [kmsg.MaxKey + 1]atomic.Pointer[API] // nil until the first request
}

// API has the counters of one API. Its methods do not allocate.
type API struct {
	requests [maxVersion + 1]atomic.Int64
	errors   [maxCode - minCode + 1]atomic.Int64
	latency  [latencyBuckets]atomic.Int64
	name     string
}

// API returns the counters for the key and name of an API that is served.
func (r *Recorder) API(key int16, name string) *API {
	if a := r.apis[key].Load(); a != nil {
		return a
	}
	r.apis[key].CompareAndSwap(nil, &API{name: name})
	return r.apis[key].Load()
}

// CountRequest counts a request in a version that is served.
func (a *API) CountRequest(version int16) { a.requests[min(version, maxVersion)].Add(1) }

// CountCode counts n occurrences of an error code, which may be 0.
func (a *API) CountCode(code int16, n int) {
	if code < minCode || code > maxCode {
		code = minCode
	}
	a.errors[code-minCode].Add(int64(n))
}

// ObserveLatency counts a response that was written this long after its request was read.
func (a *API) ObserveLatency(took time.Duration) { a.latency[bucketOf(took)].Add(1) }

// Counts are the counters of one API at one moment.
type Counts struct {
	API      string
	Requests map[int16]int64  // by version
	Errors   map[string]int64 // by ErrorName, including NoError
	Latency  Histogram
}

// usualProduceErrors are reported from 0 on, since rate() misses the first increase of a new series.
var usualProduceErrors = []*kerr.Error{kerr.MessageTooLarge, kerr.InvalidRecord, kerr.NotEnoughReplicas, kerr.TopicAuthorizationFailed}

// Counts returns the counters of each API that has had a request.
func (r *Recorder) Counts() (all []Counts) {
	for key := range r.apis {
		a := r.apis[key].Load()
		if a == nil {
			continue
		}
		counts := a.counts()
		if kmsg.Key(key) == kmsg.Produce {
			for _, usual := range usualProduceErrors {
				counts.Errors[usual.Message] += 0
			}
		}
		all = append(all, counts)
	}
	return all
}

func (a *API) counts() Counts {
	c := Counts{API: a.name, Requests: map[int16]int64{}, Errors: map[string]int64{}}
	for version := range a.requests {
		if n := a.requests[version].Load(); n > 0 {
			c.Requests[int16(version)] = n
		}
	}
	for i := range a.errors {
		if n := a.errors[i].Load(); n > 0 {
			c.Errors[ErrorName(int16(i+minCode))] += n
		}
	}
	for i := range a.latency {
		c.Latency[i] = a.latency[i].Load()
	}
	return c
}

// NoError is the name of the code 0.
const NoError = "NONE"

// ErrorName is Kafka's name for an error code.
func ErrorName(code int16) string {
	switch code {
	case 0:
		return NoError
	case kerr.NotLeaderForPartition.Code: // kerr has its name from before Kafka 2.6
		return "NOT_LEADER_OR_FOLLOWER"
	}
	return kerr.TypedErrorForCode(code).Message
}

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
