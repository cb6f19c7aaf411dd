package connectors

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/load/measure"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// costRecords is how many records or keys a measurement has.
func costRecords() int {
	if n, err := strconv.Atoi(os.Getenv("SLUICE_ICEBERG_RECORDS")); err == nil {
		return n
	}
	return 300_000
}

// sendEvents writes JSON of about 200 bytes. The one with number i has the key keyOf(i), and the version.
func sendEvents(c *harness.Cluster, topic string, count, version int, keyOf func(i int) int) {
	client, random := c.NewClient(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))), rand.New(rand.NewPCG(7, 0))
	for i := range count {
		key := keyOf(i)
		value := fmt.Appendf(nil, `{"id":%d,"version":%d,"session":"%016x","status":%d,"price":%d.25,"path":"/items/%d","agent":"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/%d.0.0.0"}`,
			key, version, random.Uint64(), 200+random.IntN(5), random.IntN(1000), random.IntN(100_000), 100+random.IntN(40))
		client.Produce(c.T.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, "user-", key), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				c.T.Error(err)
			}
		})
	}
	harness.Must(c.T, client.Flush(c.T.Context()))
}

func deploySink(m *harness.Member, agent, topic, sink string) {
	file := filepath.Join(m.C.Dir, agent+".yaml")
	harness.WriteFile(m.C.T, file, fmt.Sprintf("version: 1\nagents:\n  %s:\n    channels:\n      in: {type: topic, topic: %s}\n    sinks:\n      out: {channel: in, %s}\n", agent, topic, sink))
	m.Do("deploy", file)
}

// nodeCost is what a node has spent until it had delivered some records.
type nodeCost struct{ seconds, cpu, anonymousMiB float64 }

func costUntil(m *harness.Member, agent string, records int, done func() bool) (cost nodeCost) {
	process, began := measure.Processes{m.Is().Cmd.Process.Pid}, time.Now()
	before := process.CPU()
	for poll := 0; ; poll++ {
		cost.anonymousMiB = max(cost.anonymousMiB, process.Anonymous()/(1<<20))
		if poll%10 == 0 {
			delivered := harness.SumOfSamples(strings.Join(m.Metrics(`agent="`+agent+`"`), "\n"), "sluice_sink_events_delivered_total{")
			if delivered >= float64(records) && done() {
				cost.seconds, cost.cpu = time.Since(began).Seconds(), process.CPU()-before
				return cost
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// TestIcebergAppendsBesideTheLake takes one topic into a lake and into a table in turns, with the same columns.
func TestIcebergAppendsBesideTheLake(t *testing.T) {
	tier.Full(t)
	m, records := harness.Standalone(t), costRecords()
	m.Start()
	m.C.Create("events", 6, 1)
	sendEvents(m.C, "events", records, 1, func(i int) int { return i })
	run := func(agent, sink string) float64 {
		dir := filepath.Join(m.C.Dir, agent)
		process := measure.Processes{m.Is().Cmd.Process.Pid}
		before := process.CPU()
		deploySink(m, agent, "events", strings.ReplaceAll(sink, "DIR", dir))
		costUntil(m, agent, records, func() bool {
			unfinished, _ := filepath.Glob(dir + "/*/*.tmp")
			return len(unfinished) == 0
		})
		rate := float64(records) / (process.CPU() - before)
		m.Do("undeploy", agent)
		return rate
	}
	for round := range 3 {
		lake := run(fmt.Sprint("lake", round), `type: hdfs, hdfs: {path: "file://DIR/day=%Y-%m-%d", rollInterval: 5, rollSize: 0, rollCount: 0, batchSize: 1000},`+
			` serializer: parquet, serializer.recordColumns: key partition offset timestamp`)
		table := run(fmt.Sprint("table", round), `type: iceberg, warehouse: "file://DIR", commitInterval: 5s`)
		t.Logf("records per CPU second: lake %.0f, table %.0f; ratio %.2f", lake, table, table/lake)
		mustCount(t, filepath.Join(m.C.Dir, fmt.Sprint("table", round), "events"), records, records)
	}
}

func mustCount(t *testing.T, table string, rows, versions int) {
	t.Helper()
	startEngine(t, "duckdb", "", peers.IcebergReader(t, "duckdb")).mustReturn(t,
		fmt.Sprintf("SELECT count(*) AS n, count(DISTINCT id) AS ids, sum(version)::BIGINT AS versions FROM iceberg_scan('%s')", table),
		[]string{fmt.Sprintf(`{"n":%d,"ids":%[1]d,"versions":%d}`, rows, versions)})
}

// TestIcebergUpsertsOverManyKeys inserts keys, updates half of them in no order, and restarts for one more update.
func TestIcebergUpsertsOverManyKeys(t *testing.T) {
	tier.Full(t)
	m, keys := harness.Standalone(t), costRecords()
	m.Args = append(m.Args, "--memory-limit", "512MiB")
	m.Start()
	m.C.Create("users", 6, 1)
	sendEvents(m.C, "users", keys, 1, func(i int) int { return i })
	order := rand.Perm(keys)
	sendEvents(m.C, "users", keys/2, 2, func(i int) int { return order[i] })
	m.Stop()
	m.Start()

	deploySink(m, "lake", "users", fmt.Sprintf("type: iceberg, mode: upsert, commitInterval: 10s, warehouse: 'file://%s/warehouse'", m.C.Dir))
	cost := costUntil(m, "lake", keys+keys/2, func() bool { return true })
	t.Logf("%d inserts and %d updates: %.0f s, %.0f CPU s; peak anonymous memory %.0f MiB, peak RSS %.0f MiB; index %d MiB", keys, keys/2, cost.seconds, cost.cpu,
		cost.anonymousMiB, measure.Processes{m.Is().Cmd.Process.Pid}.PeakRSS()/(1<<20), harness.BytesIn(filepath.Join(m.Data, "sink-scratch"))>>20)

	m.Stop()
	m.Start()
	sendEvents(m.C, "users", 1, 2, func(int) int { return order[keys-1] })
	cost = costUntil(m, "lake", 1, func() bool { return true })
	t.Logf("the first commit after a restart: %.0f s, %.0f CPU s; peak anonymous memory %.0f MiB", cost.seconds, cost.cpu, cost.anonymousMiB)
	m.Stop()
	mustCount(t, filepath.Join(m.C.Dir, "warehouse", "users"), keys, keys+keys/2+1)
}
