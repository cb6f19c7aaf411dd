// Package measure is what the benchmarks share: load for sources, latency percentiles, a
// process sampler, and one timed and checked run of an agent. It knows a server only by its
// protocol and its process, so it measures sluice and its peers alike.
package measure

import (
	"slices"
	"time"
)

// Latencies is the distribution of some durations. It keeps each, so percentiles are exact.
type Latencies []time.Duration

// Millis is a percentile in milliseconds, or 0 without samples. 100 is the maximum.
func (l Latencies) Millis(percentile int) float64 {
	if len(l) == 0 {
		return 0
	}
	slices.Sort(l)
	return float64(l[min(len(l)*percentile/100, len(l)-1)]) / float64(time.Millisecond)
}

// Spread is the median and the range of some runs.
type Spread struct{ Median, Min, Max float64 }

// SpreadOf takes a figure of each run. It is zero without runs.
func SpreadOf[R any](runs []R, figure func(R) float64) Spread {
	n := len(runs)
	if n == 0 {
		return Spread{}
	}
	all := make([]float64, n)
	for i, r := range runs {
		all[i] = figure(r)
	}
	slices.Sort(all)
	return Spread{(all[(n-1)/2] + all[n/2]) / 2, all[0], all[n-1]}
}
