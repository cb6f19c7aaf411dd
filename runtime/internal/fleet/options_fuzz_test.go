//go:build long

package fleet

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
)

func FuzzRolloutOptions(f *testing.F) {
	f.Add("1, 10%,100%", "1m", "30s", "10%")
	f.Fuzz(func(t *testing.T, stages, soak, timeout, budget string) {
		fuzztest.LimitAllocation(t, len(stages+soak+timeout+budget))
		const hosts = 37
		if s, err := ParseStrategy(stages, soak, timeout); err == nil && (s.size(0, hosts) < 1 || s.size(len(s.Stages)-1, hosts) != hosts) {
			t.Errorf("the stages %q begin with no host, or do not end with all", s.Stages)
		}
		if b, err := verdict.ParseBudget(budget); err == nil && b.Of(hosts) < 0 {
			t.Errorf("the budget %q allows %d failures", b, b.Of(hosts))
		}
	})
}

func FuzzSelector(f *testing.F) {
	encode := func(s topologies.Selector) string { return strings.Join(s, ",") }
	fuzztest.RoundTrip(f, topologies.ParseSelector, encode, "role=web, dc!=ams")
}
