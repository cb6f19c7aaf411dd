package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnAgentFindsItsStoreWhereverTheReleasePutIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const checkpointDir, dataDirs = "\na1.channels.c1.checkpointDir = checkpoint", "\na1.channels.c1.dataDirs = data"
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		for name, a := range map[string]sameNameAgent{
			"at checkpointDir":         {"web", "TAILDIR", "file" + checkpointDir},
			"away from dataDirs":       {"web", "TAILDIR", "file" + checkpointDir + dataDirs},
			"beside the position file": {"web", "TAILDIR", "file" + dataDirs},
			"in the home directory":    {"web", "exec", "file" + dataDirs},
		} {
			t.Run(name, func(t *testing.T) {
				d := from.Data(t, "agent-"+strings.ReplaceAll(strings.ToLower(name), " ", "-"))
				home := d.Dir
				runUntilBacklog := func(wrap []string) {
					n := a.start(t, home, wrap)
					n.MustBeReady()
					harness.Until(t, "the line is in the channel", func() bool { return eachChannelHolds(n, 1) })
					n.Kill()
					harness.Must(t, os.RemoveAll(filepath.Join(home, "web.log")))
				}
				d.Written(nil, func(released []string) {
					a.prepare(t, home)
					harness.Must(t, os.Mkdir(filepath.Join(home, "data"), 0o700))
					runUntilBacklog(released)
				})
				runUntilBacklog(nil)
				a.mustDeliverOnlyItsLine(t, home, 1)
				inDataDirs := from.Number >= harness.SixthRelease && strings.Contains(a.channel, dataDirs)
				if entries, _ := os.ReadDir(filepath.Join(home, "data")); len(entries) > 0 != inDataDirs {
					t.Errorf("the upgrade has moved the store: dataDirs has %v", entries)
				}
			})
		}
	})
}
