package iceberg

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"
)

// BenchmarkSmallCommits compares early and late commits of ten records, each with its maintenance.
func BenchmarkSmallCommits(b *testing.B) {
	for _, mode := range []string{modeAppend, modeUpsert} {
		b.Run(mode, func(b *testing.B) {
			for b.Loop() {
				r := newRig(b, "t")
				r.set.mode, r.set.maintenance = mode, true
				n := r.start()
				var took []time.Duration
				for commit := range 2100 {
					for i := range 10 {
						r.produce(fmt.Sprint((commit*7+i*131)%5000), fmt.Sprintf(`{"v":"a%d","n":%d}`, commit, i))
					}
					began := time.Now()
					n.commit()
					for n.committer.maintain(context.Background(), "t") {
					}
					took = append(took, time.Since(began))
				}
				median := func(of []time.Duration) float64 { return slices.Sorted(slices.Values(of))[len(of)/2].Seconds() * 1000 }
				b.ReportMetric(median(took[5:15]), "ms/10th")
				b.ReportMetric(median(took[2000:]), "ms/2000th")
				b.ReportMetric(median(took[2000:])/median(took[5:15]), "ratio")
			}
		})
	}
}
