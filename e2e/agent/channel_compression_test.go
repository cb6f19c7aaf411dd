package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/load/gen"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// storeReport is what check and repair say about a store.
type storeReport struct {
	Logs         []struct{ Bytes int }
	PossiblyLost []harness.PossibleLoss `json:"doubts"`
}

func mustReport(t *testing.T, args ...string) (report storeReport) {
	t.Helper()
	out, errs, code := harness.Call(t, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != 0 {
		t.Fatalf("%v: exit %d, %v\n%s%s", args, code, err, out, errs)
	}
	return report
}

// A backlog grows under each codec in turn, with a kill after each. Then it must survive every
// tool that handles a store.
func TestACompressedBacklogSurvivesKillsAndTools(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	// Each codec ends with a small batch, so that a repair meets both gaps and a lost tail.
	const linesPerCodec, smallBatch = 4000, 5
	dir := harness.WorkDir(t)
	data := filepath.Join(dir, "data")
	run := func(t *testing.T, data, more string, held int, flags ...string) *harness.Node {
		conf := strings.NewReplacer("SINKS", "c", "DIR/", dir+"/").Replace(strings.Replace(harness.TailConf, "a.sinks = SINKS\n", "", 1)) +
			"a.sources.r.batchSize = 1000\na.channels.c.type = file\na.channels.c.dataDirs = " + dir + "/flume\n" + more
		harness.Must(t, os.WriteFile(data+".conf", []byte(conf), 0o600))
		n := harness.Start(t, data+".stderr", harness.Command(nil, append([]string{"agent", "-n", "a", "-f", data + ".conf", "--data", data, "--http", "127.0.0.1:0", "--ready-json"}, flags...)...))
		n.MustBeReady()
		// Not the ledger's "held", which includes events that a kill would send back to the source.
		want := regexp.MustCompile(fmt.Sprintf(`sluice_channel_events\{[^}]*\} %d\n`, held))
		harness.Until(t, fmt.Sprint("the channel holds ", held), func() bool { return want.MatchString(n.Get("/metrics")) })
		return n
	}

	var text []byte
	var written int
	lines, grown, stored := gen.New(gen.Seed), map[string]int{}, 0
	for _, codec := range []string{"zstd", "none", "lz4"} {
		for _, count := range []int{linesPerCodec - smallBatch, smallBatch} {
			for range count {
				text = lines.Next(text)
			}
			written += count
			harness.Must(t, os.WriteFile(filepath.Join(dir, "in"), text, 0o600))
			run(t, data, "a.channels.c.compression = "+codec+"\n", written).Kill()
		}
		// Files overstate the size, as recovery copies the frames that it replays. check counts each
		// batch once, but only in a recovered store: the backup recovers a copy.
		probe := filepath.Join(dir, codec)
		harness.CopyDir(t, data, probe)
		harness.ExpectExit(t, 0, "", "backup", probe, probe+".backup")
		logs := mustReport(t, "check", probe).Logs
		if len(logs) != 1 {
			t.Fatalf("check lists %d logs, want the channel's alone", len(logs))
		}
		grown[codec], stored = logs[0].Bytes-stored, logs[0].Bytes
	}
	if grown["zstd"] <= 0 || grown["zstd"] > grown["none"]/2 || grown["lz4"] > grown["none"]*3/4 {
		t.Errorf("bytes stored: %v", grown)
	}
	harness.ExpectExit(t, 0, "", "check", data)
	harness.ExpectExit(t, 0, "", "backup", data, filepath.Join(dir, "backup"))
	key := filepath.Join(dir, "key")
	harness.ExpectExit(t, 0, "", "encryption", "init", key)

	all := slices.Collect(strings.Lines(string(text)))
	deliver := func(t *testing.T, want []string, data, more string, flags ...string) {
		out := t.TempDir()
		run(t, data, "a.sinks = k\na.sinks.k.type = file_roll\na.sinks.k.channel = c\na.sinks.k.sink.rollInterval = 0\na.sinks.k.sink.directory = "+out+"\n"+more, 0, flags...).Stop()
		files, _ := filepath.Glob(filepath.Join(out, "*"))
		harness.MustDeliver(t, harness.LinesOfFiles(t, files...), want)
	}
	t.Run("restored with encryption", func(t *testing.T) {
		harness.ExpectExit(t, 0, "", "restore", filepath.Join(dir, "backup"), data+".restored", "--encrypt", "--encryption-key-file", key)
		deliver(t, all, data+".restored", "", "--encryption-key-file", key)
	})
	t.Run("repaired without Badger", func(t *testing.T) {
		harness.CopyDir(t, data, data+".repaired")
		harness.Must(t, os.RemoveAll(filepath.Join(data+".repaired", "badger")))
		report := mustReport(t, "repair", "--accept-loss", data+".repaired")
		// Small batches may be stored in Badger alone. The repair must name those.
		var want []string
		for offset, line := range all {
			namesAsLost := func(d harness.PossibleLoss) bool {
				return strings.HasPrefix(d.What, "permanently lost") && d.First <= offset && offset < d.Next
			}
			if !slices.ContainsFunc(report.PossiblyLost, namesAsLost) {
				want = append(want, line)
			}
		}
		t.Logf("the repair reports %v", report.PossiblyLost)
		if len(want) < len(all)*9/10 {
			t.Fatalf("the repair keeps %d of %d events", len(want), len(all))
		}
		// Without the source, which would read a lost tail again or not, depending on its position file.
		deliver(t, want, data+".repaired", "a.sources =\n")
	})
}
