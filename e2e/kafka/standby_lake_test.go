package kafka

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const standbyLake = `version: 1
agents:
  lake:
    channels: {c: {type: topic, topic: orders}}
    sinks:
      k: {type: hdfs, channel: c, hdfs: {path: 'file://%s', fileType: DataStream, fileSuffix: .txt, rollInterval: 1, rollSize: 0, rollCount: 0}}
`

// The end of a rehearsal copies the topic again, and the lake's last record never reaches that copy.
func TestALakeThatIsAheadRepeatsNothingOnAStandbyThatHasRehearsed(t *testing.T) {
	tier.Long(t)
	for _, moved := range []bool{false, true} {
		t.Run(fmt.Sprint("a link has moved the primary's topic in: ", moved), func(t *testing.T) {
			t.Parallel()
			east, west, dir := newSite(t), newSite(t), t.TempDir()
			if moved {
				old := newSite(t)
				old.create("orders", 1)
				east.sluice(0, "was created", "link create old --from "+old.addr)
				east.sluice(0, "now writable", "link promote old")
				east.sluice(0, "was deleted", "link delete old")
			} else {
				east.create("orders", 1)
			}
			land := func(s *site, value string) (lines []string) {
				s.produce(s.client(), "orders", value)
				harness.Until(t, value+" is in the lake", func() bool {
					lines = linesIn(filepath.Join(dir, "*.txt"))
					return slices.Contains(lines, value)
				})
				return lines
			}
			file := filepath.Join(east.node.Dir, "lake.yaml")
			harness.WriteFile(t, file, fmt.Sprintf(standbyLake, dir))
			east.sluice(0, "", "deploy "+file)
			land(east, "a")
			east.sluice(0, "", "link allow-standby User:ANONYMOUS")
			west.sluice(0, "was created", "link create main --standby --from "+east.addr)
			west.until("link verify main", "equal on both sides")

			west.sluice(0, "now writable", "link failover main --rehearse")
			west.produce(west.client(), "orders", "drill")
			west.sluice(0, "orders is copied again", "link resume main")
			west.until("link verify main", "equal on both sides")
			west.sluice(0, "paused", "link pause main")
			land(east, "b")
			east.node.Kill()
			west.sluice(0, "now writable", "link failover main")

			got := land(west, "c")
			if !slices.Equal(got, []string{"a", "b", "c"}) {
				t.Errorf("the lake has %q, want each record once", got)
			}
		})
	}
}

// linesIn returns the sorted lines of some files. It leaves out one that cannot be read.
func linesIn(pattern string) (lines []string) {
	files, _ := filepath.Glob(pattern) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)
		lines = append(lines, strings.Fields(string(text))...)
	}
	slices.Sort(lines)
	return lines
}
