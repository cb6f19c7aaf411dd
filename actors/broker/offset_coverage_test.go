package broker

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAPartitionGetsOnlyOffsetsThatAnotherDirectoryWouldSkip(t *testing.T) {
	const gap, far = 1 << 24, 1 << 30
	fresh := offsetCoverage{informed: true}
	busy := offsetCoverage{informed: true, reached: far}
	for name, c := range map[string]struct {
		coverage  offsetCoverage
		end, want record.Offset
		err       error
	}{
		"the first record":      {fresh, 1, gap, nil},
		"beyond the first gap":  {fresh, gap + 1, 0, errUnrecorded},
		"up to the gap's end":   {busy, far + gap, far + gap, nil},
		"beyond it":             {busy, far + gap + 1, 0, errUnrecorded},
		"before it registers":   {offsetCoverage{}, 1, 0, errUninformed},
		"a cluster of one":      {offsetCoverage{lone: true}, far, far + recordStep, nil},
		"beyond the widest gap": {offsetCoverage{informed: true, reached: recordedMax - 1}, 2 * recordedMax, 2*recordedMax + recordStep, nil},
	} {
		got, err := c.coverage.limit(c.end)
		if got != c.want || !errors.Is(err, c.err) || err != nil && !errors.Is(failureOf(err).error(), partition.ErrTooFew) {
			t.Errorf("%s: got %d, %v; want %d, %v", name, got, err, c.want, c.err)
		}
	}
}

func TestHealthWarnsOfOffsetsOnlyWhileTheyAreRefusedOrAtRisk(t *testing.T) {
	const far = 1 << 30
	for name, c := range map[string]struct {
		coverage offsetCoverage
		refused  record.Offset
		want     string
	}{
		"a start":             {coverage: offsetCoverage{}},
		"a write meanwhile":   {coverage: offsetCoverage{}, refused: 1, want: "latest data directory"},
		"no controller":       {coverage: offsetCoverage{informed: true}, refused: far, want: "cannot report"},
		"it is back":          {coverage: offsetCoverage{informed: true, reached: far}, refused: far},
		"a report that fails": {coverage: offsetCoverage{informed: true}},
	} {
		got := strings.Join(c.coverage.warnings(c.refused), "")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
