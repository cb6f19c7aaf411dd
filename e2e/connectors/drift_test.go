package connectors

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const driftHistoriesPerNode = 8

// driftTopology takes each history into two lakes, a table of appends and one of upserts.
const driftTopology = `version: 1
agents:
  drift:
    sources:
      log: {type: taildir, channels: [disk], filegroups: {log: DIR/drift.log}}
    channels:
      disk: {type: file}
      lake: {type: topic, topic: "^t[0-9]+$"}
      appends: {type: topic, topic: "^t[0-9]+$"}
      upserts: {type: topic, topic: "^t[0-9]+$"}
    sinks:
      tailed:
        type: hdfs
        channel: disk
        hdfs: {path: "file://DIR/tailed/%{body.table}", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
      lake:
        type: hdfs
        channel: lake
        hdfs: {path: "file://DIR/lake/%{topic}/part=%{partition}", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
      appends: {type: iceberg, channel: appends, warehouse: "file://DIR/appends", commitInterval: 1s}
      upserts: {type: iceberg, channel: upserts, warehouse: "file://DIR/upserts", commitInterval: 1s, mode: upsert}
`

var driftSinks = []string{"tailed", "lake", "appends", "upserts"}

// driftReader has an engine for each kind of table.
type driftReader struct{ lakes, tables *engine }

// open shows what a sink has written to dir as the view lake of the engine that it returns.
func (r driftReader) open(t *testing.T, sink, dir string) (*engine, error) {
	e := r.lakes
	if sink == "appends" || sink == "upserts" {
		e = r.tables
	}
	_, err := e.try(t, fmt.Sprintf(e.view, dir))
	return e, err
}

func duckDBForDrift(t *testing.T) driftReader {
	tables := startEngine(t, "DuckDB", "CREATE OR REPLACE VIEW lake AS FROM iceberg_scan('%s')", peers.IcebergReader(t, "duckdb"))
	return driftReader{startDuckDB(t), tables}
}

func sparkForDrift(t *testing.T) driftReader {
	lakes := startSpark(t)
	for key, value := range map[string]string{"": "org.apache.iceberg.spark.SparkCatalog", ".type": "hadoop", ".warehouse": t.TempDir()} {
		lakes.query(t, "SET spark.sql.catalog.default_iceberg"+key+"="+value) // or else a path needs Hive
	}
	tables := *lakes
	tables.view = "CREATE OR REPLACE TEMPORARY VIEW lake USING iceberg OPTIONS (path '%s')"
	return driftReader{lakes, &tables}
}

func TestDriftingFieldsKeepAllTheirValues(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	testDrift(t, harness.Times(3, 16, 400), duckDBForDrift(t))
}

func TestSparkReadsAllValuesOfDriftingFields(t *testing.T) {
	tier.Full(t)
	testDrift(t, driftHistoriesPerNode, duckDBForDrift(t), sparkForDrift(t))
}

func testDrift(t *testing.T, usual int, readers ...driftReader) {
	repeatHistories(t, usual, driftHistoriesPerNode, func(t *testing.T, seed uint64, count int) int64 {
		return runDrift(t, seed, count, readers)
	})
}

// runDrift uses a new node, which it kills soon after the fields have drifted, and so often in a rewrite.
func runDrift(t *testing.T, seed uint64, count int, readers []driftReader) (records int64) {
	m, rnd := harness.Standalone(t), harness.Choices(t, int(seed))
	m.Start()
	var histories []*driftHistory
	for i := range count {
		h := newDriftHistory(seed + uint64(i))
		m.C.Create(h.table, 2, 1)
		histories = append(histories, h)
	}
	file := filepath.Join(m.C.Dir, "drift.yaml")
	harness.WriteFile(t, file, strings.ReplaceAll(driftTopology, "DIR", m.C.Dir))
	m.Do("deploy", file)

	for phase := range driftPhases {
		for _, h := range histories {
			records += sendDrift(m.C, h.table, h.nextPhase())
		}
		if phase > 0 {
			time.Sleep(time.Duration(rnd.IntN(1<<(5+rnd.IntN(7)))) * time.Millisecond)
			m.Kill()
			m.Start()
		}
		if phase == 0 || phase == driftPhases-1 || rnd.IntN(2) == 0 {
			untilDriftHasLanded(t, readers[0], m.C.Dir, histories)
		}
	}
	for _, sink := range driftSinks {
		mustHaveMisfitsAsDeadLetters(t, m, sink, histories)
	}
	m.Stop()
	for _, reader := range readers {
		for _, sink := range driftSinks {
			for _, h := range histories {
				e, err := reader.open(t, sink, filepath.Join(m.C.Dir, sink, h.table))
				harness.Must(t, err)
				checkDriftedTable(t, e, sink, h)
			}
		}
	}
	return records
}

func sendDrift(c *harness.Cluster, topic string, records []driftRecord) int64 {
	var lines []byte
	var batch []*kgo.Record
	for _, r := range records {
		lines = fmt.Appendln(lines, r.json)
		batch = append(batch, &kgo.Record{Topic: topic, Partition: int32(r.key % 2), Key: fmt.Append(nil, r.key), Value: []byte(r.json)})
	}
	log, err := os.OpenFile(filepath.Join(c.Dir, "drift.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Must(c.T, err)
	_, err = log.Write(lines)
	harness.Must(c.T, err)
	harness.Must(c.T, log.Close())
	harness.Must(c.T, c.Client().ProduceSync(c.T.Context(), batch...).FirstErr())
	return int64(len(records))
}

// untilDriftHasLanded waits for the last record of each partition.
func untilDriftHasLanded(t *testing.T, reader driftReader, dir string, histories []*driftHistory) {
	t.Helper()
	for _, sink := range driftSinks {
		for _, h := range histories {
			rows, sum := h.rows(sink == "upserts"), 0
			for _, r := range rows {
				sum += r.number
			}
			want := fmt.Sprintf(`{"numbers":%d,"records":%d}`, sum, len(rows))
			eventually(t, func() error {
				e, err := reader.open(t, sink, filepath.Join(dir, sink, h.table))
				if err != nil {
					return err
				}
				got, err := e.try(t, "SELECT sum(n) AS numbers, count(*) AS records FROM lake")
				if err == nil && got[0] != want {
					err = fmt.Errorf("%s/%s has %s, want %s", sink, h.table, got[0], want)
				}
				return err
			})
		}
	}
}

// mustHaveMisfitsAsDeadLetters allows for letters that a kill has repeated.
func mustHaveMisfitsAsDeadLetters(t *testing.T, m *harness.Member, sink string, histories []*driftHistory) {
	t.Helper()
	want := map[string]bool{}
	for _, h := range histories {
		for _, r := range h.records {
			if r.misfit {
				want[r.json] = true
			}
		}
	}
	if len(want) == 0 {
		mustHaveNoDeadLetters(t, m, "drift/"+sink)
		return
	}
	eventually(t, func() error {
		var page struct{ Letters []struct{ Body []byte } }
		_, body, _ := strings.Cut(m.Is().Get("/api/v1/dlq/letters?limit=1000&queue=drift/"+sink), "\n") // after the status
		harness.Must(t, json.Unmarshal([]byte(body), &page))
		got := map[string]bool{}
		for _, letter := range page.Letters {
			got[string(letter.Body)] = true
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("%s has the dead letters %.2000q, want %.2000q", sink, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
		}
		return nil
	})
}

// checkDriftedTable asks for each field by its name: for its values, and for their count and sum.
func checkDriftedTable(t *testing.T, e *engine, sink string, h *driftHistory) {
	where := fmt.Sprintf("%s, %s/%s", e.name, sink, h.table)
	read := map[any]map[string]any{}
	for _, text := range e.query(t, "SELECT * FROM lake") {
		row := decodeObject(text)
		read[row["n"]] = row
	}
	var written []map[string]any
	for _, r := range h.rows(sink == "upserts") {
		written = append(written, decodeObject(r.json))
	}
	var columns []string
	want := map[string]float64{"records": float64(len(written))}
	for _, f := range h.fields {
		var count, sum float64
		for _, input := range written {
			value, stored := scalarIn(input[f.name]), scalarIn(read[input["n"]][f.name])
			number, isNumber := stored.(json.Number)
			if !keepsMeaning(value, stored) || value != nil && f.isNumeric() && !isNumber {
				t.Fatalf("%s: %s is %#v, want %#v\nthe record: %v\nthe row: %v", where, f.path, stored, value, input, read[input["n"]])
			}
			if value != nil {
				addend, _ := number.Float64() // it counts only if all are numbers
				count, sum = count+1, sum+addend
			}
		}
		if count == 0 || f.isList() {
			continue
		}
		columns, want["count_"+f.name] = append(columns, fmt.Sprintf("count(%s) AS count_%s", f.path, f.name)), count
		if f.isNumeric() && !f.hasLarge { // whose sum would overflow
			columns, want["sum_"+f.name] = append(columns, fmt.Sprintf("sum(%s) AS sum_%s", f.path, f.name)), sum
		}
	}
	totals := e.query(t, fmt.Sprintf("SELECT %s FROM lake", strings.Join(append(columns, "count(*) AS records"), ", ")))
	var got map[string]float64
	harness.Must(t, json.Unmarshal([]byte(totals[0]), &got))
	if !maps.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 0.001 }) {
		t.Errorf("%s: the totals are %v, want %v", where, got, want)
	}
}
