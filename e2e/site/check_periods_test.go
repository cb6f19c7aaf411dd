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
	"github.com/sluicehq/sluice/internal/backoff"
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

// uses reports whether the feature that has a period is switched on.
func (l layout) uses(p *period.Period) bool {
	switch p {
	case period.JoinTokens, period.EphemeralHosts, period.IdleFiles:
		return l.hosts
	case period.RegistryReload:
		return l.schemas
	case period.LocalRetention, period.TierUpload, period.TierMerge, period.TierSweep, period.BackupGrace:
		return l.tier
	}
	return true
}

// firings counts by a period's name what the site's processes have logged.
func firings(s *site) map[string]int {
	var lines []string
	for _, dir := range s.logDirs {
		logs, _ := filepath.Glob(filepath.Join(dir, "*.stderr")) // the pattern is valid
		lines = append(lines, harness.LinesOfFiles(s.t, logs...)...)
	}
	return countFirings(lines)
}

// countFirings counts once what several nodes report, such as the expiry of one token.
func countFirings(lines []string) map[string]int {
	counts, seen := map[string]int{}, map[string]bool{}
	for _, line := range lines {
		if firing, ok := strings.CutPrefix(line, period.FiredPrefix); ok && !seen[firing] {
			seen[firing] = true
			name, _, _ := strings.Cut(firing, " ")
			counts[name]++
		}
	}
	return counts
}

// provokePeriods adds faults for the periods that only follow one, if the seed has drawn too few.
func (o *operator) provokePeriods(f *faults) {
	missing := func(periods ...*period.Period) (most int) {
		fired := firings(o.site)
		for _, p := range periods {
			if o.layout.uses(p) {
				most = max(most, several-fired[p.Name])
			}
		}
		return most
	}
	// A relay that the faults kept moving has forgotten its failures each time.
	for i := 0; i < 2*several && missing(period.SinkFailures, period.RestartNotice) > 0; i++ {
		backoff.Sleep(o.ctx, disruptPause)
	}
	for range several { // a new controller forgets the outages before
		outages := missing(period.LostNodes, period.NodeFlaps, period.RegistryReload)
		for range outages {
			f.loseNode()
			o.settle()
		}
		forgotten := time.Now().Add(shortened(period.NodeFlaps))
		if missing(period.Probation, period.ProbationReset) > 0 {
			f.killReplicas() // their probations end under the steady load
			o.settle()
		}
		for outages > 0 && missing(period.NodeFlaps) > 0 && time.Now().Before(forgotten) && o.ctx.Err() == nil {
			backoff.Sleep(o.ctx, time.Second)
		}
		if missing(period.LostNodes, period.NodeFlaps, period.RegistryReload) == 0 {
			return
		}
	}
}

// checkPeriods wants every period to have fired several times. A new one therefore needs a workload or a fault.
func checkPeriods(s *site) (err error) {
	fired := firings(s)
	var report []string
	for _, p := range period.All {
		report = append(report, fmt.Sprint(p.Name, " ", fired[p.Name]))
		if s.layout.uses(p) && fired[p.Name] < several {
			err = errors.Join(err, fmt.Errorf("%s (%s) has fired %d times, want %d", p.Name, p.Effect, fired[p.Name], several))
		}
	}
	s.note("periods fired: %s", strings.Join(report, ", "))
	return err
}
