package site

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/period"
)

const (
	// factor makes a week 30 seconds, and a year 26 minutes.
	factor = 20160
	// spanMin lets each period pass several times.
	spanMin = 150 * time.Second
	several = 3
)

// compressedBinary builds sluice with its periods shortened. SLUICE_SITE_BINARY names one that was built so.
func compressedBinary(t *testing.T) string {
	if path := os.Getenv("SLUICE_SITE_BINARY"); path != "" {
		return path
	}
	path := filepath.Join(harness.SuiteDir, "sluice-compressed")
	harness.Must(t, harness.BuildTo(path, fmt.Sprint("-ldflags=-X github.com/sluicehq/sluice/internal/period.factor=", factor)))
	return path
}

// shortened is a period's default in that binary.
func shortened(p *period.Period) time.Duration { return p.Shortened(p.Default, factor) }

func longestPeriod() (longest time.Duration) {
	for _, p := range period.All {
		if p != period.CertificateWarning { // it counts back from a date
			longest = max(longest, shortened(p))
		}
	}
	return longest
}

// firingsWanted is how often a period must fire in one run. A new period must fire several
// times, so it needs a workload or a case here.
func firingsWanted(p *period.Period, l layout) int {
	only := func(on bool) int {
		if on {
			return several
		}
		return 0
	}
	switch p {
	case period.LocalRetention, period.TierUpload, period.TierSweep:
		return only(l.tier)
	case period.JoinTokens, period.EphemeralHosts, period.IdleFiles:
		return only(l.hosts)
	case period.ScaleSettle, period.FirstScrub:
		return 1 // once for a scaling, or a store
	case period.NodeFlaps, period.Probation, period.ProbationReset, period.StuckLink, period.RestartNotice,
		period.RegistryReload:
		return 0 // they follow faults that only some seeds draw
	case period.TierCatalog:
		return 0 // under load the catalog changes sooner
	case period.TransactionalIDEviction, period.UnreadLog, period.DeniedAgents, period.SinkFailures:
		return 0 // the site has no full memory, bulk writes, missing ACLs or sink groups yet
	}
	return several
}

// checkPeriods counts what the nodes and hosts have logged.
func checkPeriods(s *site) error {
	logs, err := filepath.Glob(s.path("*.stderr"))
	fired := map[string]int{}
	for _, line := range harness.LinesOfFiles(s.t, logs...) {
		if name, ok := strings.CutPrefix(line, period.FiredPrefix); ok {
			fired[strings.TrimSpace(name)]++
		}
	}
	var report []string
	for _, p := range period.All {
		report = append(report, fmt.Sprint(p.Name, " ", fired[p.Name]))
		if want := firingsWanted(p, s.layout); fired[p.Name] < want {
			err = errors.Join(err, fmt.Errorf("%s (%s) has fired %d times, want %d", p.Name, p.Effect, fired[p.Name], want))
		}
	}
	s.note("periods fired: %s", strings.Join(report, ", "))
	return err
}
