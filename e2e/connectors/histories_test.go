package connectors

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const historiesPerNode = 150

// historyLake has a strict lake, and one with the layout of release da169a4f.
const historyLake = `version: 1
topics: # a pattern must match something
  plain-empty: {partitions: 1}
  tuned-empty: {partitions: 1}
agents:
  plain:
    channels:
      topics: {type: topic, topic: "^plain-.*"}
    sinks:
      files:
        type: hdfs
        channel: topics
        hdfs: {path: "file://DIR/lake/%{topic}", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.input: registry
        serializer.recordColumns: offset
  tuned:
    channels:
      topics: {type: topic, topic: "^tuned-.*"}
    sinks:
      files:
        type: hdfs
        channel: topics
        hdfs: {path: "file://DIR/lake/%{topic}/region=north", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.input: registry
        serializer.recordColumns: offset
        serializer.unknownFields: keep
        serializer.jsonTimes: true
        serializer.lake: new
`

// historyWarehouse has tables that stay as they are written, and tables that are maintained.
const historyWarehouse = `version: 1
topics:
  plain-empty: {partitions: 1}
  maintained-empty: {partitions: 1}
agents:
  plain:
    channels:
      topics: {type: topic, topic: "^plain-.*"}
    sinks:
      files: {type: iceberg, channel: topics, warehouse: "file://DIR/lake", commitInterval: 1s, maintenance: false}
  maintained:
    channels:
      topics: {type: topic, topic: "^maintained-.*"}
    sinks:
      files: {type: iceberg, channel: topics, warehouse: "file://DIR/lake", commitInterval: 1s, input: registry, maxSnapshots: 1}
`

// historyTarget is where histories land.
type historyTarget struct {
	name, topology string // the name is main.py's
	readers        string // a peer
	agents         []string
	// untilReadable waits for the records that the sinks have committed to their channels.
	untilReadable func(t *testing.T, dir string, records int64)
}

var (
	intoLakes   = historyTarget{"lake", historyLake, "parquet-readers", []string{"plain", "tuned"}, untilPublished}
	intoIceberg = historyTarget{"iceberg", historyWarehouse, "iceberg-readers", []string{"plain", "maintained"}, untilInTables}
)

func (h historyTarget) packages(t *testing.T) string {
	return peers.Home(t, "confluent-python") + ":" + peers.Home(t, h.readers)
}

func TestSchemaHistoriesLandWithTheirValues(t *testing.T) {
	testHistories(t, intoLakes, harness.Times(18, 150, 6000))
}

func TestSchemaHistoriesLandInIcebergWithTheirValuesAndBounds(t *testing.T) {
	testHistories(t, intoIceberg, harness.Times(9, 150, 3000))
}

// ../testdata/histories draws and checks the histories.
func testHistories(t *testing.T, target historyTarget, usual int) {
	tier.Long(t)
	target.packages(t)
	t.Parallel()
	repeatHistories(t, usual, historiesPerNode, func(t *testing.T, seed uint64, count int) int64 { return runHistories(t, target, seed, count) })
}

// repeatHistories calls run, which returns a count of records, for up to perNode histories at a
// time. SLUICE_HISTORIES is their count, or a duration; their seeds count up from SLUICE_SEED.
func repeatHistories(t *testing.T, usual, perNode int, run func(t *testing.T, seed uint64, count int) int64) {
	wanted := cmp.Or(os.Getenv("SLUICE_HISTORIES"), strconv.Itoa(usual))
	count, _ := strconv.Atoi(wanted)
	duration, _ := time.ParseDuration(wanted)
	if count <= 0 && duration <= 0 {
		t.Fatalf("SLUICE_HISTORIES is %q; want a count, or a duration such as 10m", wanted)
	}
	var passed int
	var records int64
	for began := time.Now(); passed < count || time.Since(began) < duration; {
		seed, size := harness.Seed()+uint64(passed), perNode
		if count > 0 {
			size = min(size, count-passed)
		}
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { records += run(t, seed, size) }) {
			t.Fatal("repeat one with SLUICE_SEED=N SLUICE_HISTORIES=1; SLUICE_KEEP=1 keeps its tables, and its input in N.txt or drift.log")
		}
		passed += size
		t.Logf("%d histories with %d records passed in %v", passed, records, time.Since(began).Round(time.Second))
	}
}

func TestSparkReadsTheStrictLakesOfSchemaHistories(t *testing.T) {
	tier.Full(t)
	runHistories(t, intoLakes, harness.Seed(), harness.Times(60, 60, historiesPerNode), "SPARK="+jsonOf(sparkCommand(t)))
}

func TestSparkReadsTheIcebergTablesOfSchemaHistories(t *testing.T) {
	tier.Full(t)
	runHistories(t, intoIceberg, harness.Seed(), harness.Times(60, 60, historiesPerNode), "SPARK="+jsonOf(sparkCommand(t)))
}

// runHistories uses a new node, which it kills twice: after a commit, and with open files.
func runHistories(t *testing.T, target historyTarget, seed uint64, count int, env ...string) (records int64) {
	packages, m := target.packages(t), harness.Standalone(t)
	registry, _ := m.WithRegistry()
	m.Start()
	file := filepath.Join(m.C.Dir, "lake.yaml")
	harness.WriteFile(t, file, strings.ReplaceAll(target.topology, "DIR", m.C.Dir))
	m.Do("deploy", file)

	var report strings.Builder
	python := exec.CommandContext(t.Context(), "python3", "../testdata/histories/main.py", m.Kafka, registry, m.C.Dir, fmt.Sprint(seed), fmt.Sprint(count), target.name)
	python.Env, python.Stderr = slices.Concat(os.Environ(), env, []string{"PYTHONPATH=" + packages}), &report
	resume, err := python.StdinPipe()
	harness.Must(t, err)
	progress, err := python.StdoutPipe()
	harness.Must(t, err)
	harness.Must(t, python.Start())
	for _, after := range []struct{ commit, kill bool }{{true, true}, {false, true}, {true, false}} {
		var sent int64
		if _, err := fmt.Fscanln(progress, &sent); err != nil {
			break // Wait says why
		}
		if records += sent; after.commit {
			untilHistoriesAreCommitted(t, m, target.agents, records)
		} else {
			time.Sleep(time.Duration(seed*397%1500) * time.Millisecond) // anywhere between two commits
		}
		if after.kill {
			m.Kill()
			m.Start()
		} else {
			rows := records
			for _, agent := range target.agents {
				rows -= countChangesOfShape(t, m, agent+"/files")
			}
			target.untilReadable(t, filepath.Join(m.C.Dir, "lake"), rows)
			m.Stop()
		}
		_, _ = fmt.Fprintln(resume)
	}
	_ = resume.Close()
	if err := python.Wait(); err != nil {
		t.Errorf("%v:\n%s", err, &report)
	} else if report.Len() > 0 {
		t.Log(&report)
	}
	return records
}

func untilHistoriesAreCommitted(t *testing.T, m *harness.Member, agents []string, want int64) {
	var before int64
	harness.UntilStill(t, fmt.Sprint(want, " records are committed"), func() (done, moved bool) {
		time.Sleep(100 * time.Millisecond)
		var sum int64
		for _, agent := range agents {
			offsets, _ := m.C.Admin().FetchOffsets(t.Context(), "sluice."+agent+".topics")
			offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		}
		moved, before = sum > before, max(sum, before)
		return sum == want, moved
	})
}

// untilPublished ignores empty row files: a kill just after their creation leaves them behind.
func untilPublished(t *testing.T, lake string, _ int64) {
	harness.Until(t, "no row file is left", func() bool {
		left, err := exec.Command("find", lake, "-name", "*.rows*", "-size", "+0").Output()
		return err == nil && len(left) == 0
	})
}

func untilInTables(t *testing.T, warehouse string, records int64) {
	eventually(t, func() error {
		tables, _ := filepath.Glob(filepath.Join(warehouse, "*_*")) // the pattern is valid
		return hasRecords(records, tables...)
	})
}

// countChangesOfShape counts the records in a queue, each once. It fails if one is there for another reason.
func countChangesOfShape(t *testing.T, m *harness.Member, queue string) int64 {
	t.Helper()
	records := map[string]bool{}
	for cursor := ""; ; {
		var page struct {
			Next    string
			Letters []struct {
				Reason  string
				Headers map[string]string
			}
		}
		status, body, _ := strings.Cut(m.Is().Get("/api/v1/dlq/letters?queue="+queue+"&cursor="+url.QueryEscape(cursor)), "\n")
		if !strings.HasPrefix(status, "404") { // a queue begins with its first letter
			harness.Must(t, json.Unmarshal([]byte(body), &page))
		}
		for _, letter := range page.Letters {
			records[letter.Headers["topic"]+"/"+letter.Headers["offset"]] = true
			if !strings.Contains(letter.Reason, "give the field a new name") {
				t.Errorf("%s has a dead letter with %v: %s", queue, letter.Headers, letter.Reason)
			}
		}
		if cursor = page.Next; cursor == "" {
			return int64(len(records))
		}
	}
}

func mustHaveNoDeadLetters(t *testing.T, m *harness.Member, queue string) {
	t.Helper()
	if letters := m.Is().Get("/api/v1/dlq/letters?queue=" + queue); strings.Contains(letters, `"reason"`) {
		t.Errorf("%s has dead letters: %.3000s", queue, letters)
	}
}
