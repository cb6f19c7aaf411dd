package kafka

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// secondCopy is the mirror object of a topic that was rolled back and copied again.
func secondCopy(partitions int) []byte {
	m := linkmeta.Mirror{Link: "old", Topic: "created", Created: 1800000000000, Starts: make([]int64, partitions)}
	m.Earlier = []topiccopy.Earlier{{Created: 1, Shifts: slices.Repeat([]topiccopy.Shift{{Equal: 1e9, End: 3e9, SourceEnd: 2e9}}, partitions)}}
	return linkmeta.JSON(m)
}

func TestBothScalingConfigsNameTheSameCopy(t *testing.T) {
	for _, mirror := range []string{string(secondCopy(3)), `{"earlier":[{"created":1}],"created":2}`, `{"topic":"t"}`, `{"topic":`, `{}`, ``} {
		if got, want := createdOf([]byte(mirror)), copyOf([]byte(mirror)).Created; got != want {
			t.Errorf("%s was created at %d, want %d", mirror, got, want)
		}
	}
}

// BenchmarkDescribeCopy is the JSON work of a broker and a reader for one topic.
func BenchmarkDescribeCopy(b *testing.B) {
	for _, partitions := range []int{12, 2000} {
		mirror := secondCopy(partitions)
		for config, read := range map[string]func([]byte) topiccopy.Copy{
			scaling.Config:        func(m []byte) topiccopy.Copy { return topiccopy.Copy{Created: createdOf(m)} },
			scaling.OriginsConfig: copyOf,
		} {
			b.Run(fmt.Sprint(config, "/", partitions), func(b *testing.B) {
				var text []byte
				for b.Loop() {
					text, _ = json.Marshal(scaling.History{Copy: read(mirror)})
					_ = json.Unmarshal(text, new(scaling.History))
				}
				b.ReportMetric(float64(len(text)), "bytes/answer")
			})
		}
	}
}
