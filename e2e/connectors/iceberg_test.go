package connectors

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/internal/icebergtest"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// icebergTopology takes the topic and the sink's further settings.
const icebergTopology = `version: 1
agents:
  lake:
    channels:
      in: {type: topic, topic: %q}
    sinks:
      table: {type: iceberg, channel: in, commitInterval: 1s, %s}
`

// icebergFile writes the topology whose agent is called lake, and returns its path.
func icebergFile(c *harness.Cluster, topic, settings string) string {
	file := filepath.Join(c.Dir, "lake.yaml")
	harness.WriteFile(c.T, file, fmt.Sprintf(icebergTopology, topic, settings))
	return file
}

func localWarehouse(c *harness.Cluster) string {
	return fmt.Sprintf(`warehouse: "file://%s/warehouse"`, c.Dir)
}

func localTable(c *harness.Cluster, name string) string {
	return filepath.Join(c.Dir, "warehouse", name)
}

// sendOrders writes the orders from first to before end to two partitions. Order N has the key N modulo keys.
func sendOrders(c *harness.Cluster, topic string, first, end, keys int) {
	var records []*kgo.Record
	for id := first; id < end; id++ {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(id % keys % 2), Key: fmt.Append(nil, id%keys), Value: fmt.Appendf(nil, `{"id":%d}`, id)})
	}
	harness.Must(c.T, c.Client().ProduceSync(c.T.Context(), records...).FirstErr())
}

// eventually repeats check until it passes, and fails with its last error.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(harness.StillMax)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// untilOrders waits until the table in dir has the orders from first to before end, each once.
func untilOrders(t *testing.T, dir string, first, end int) {
	t.Helper()
	eventually(t, func() error {
		rows, err := icebergtest.Rows(t, dir)
		if err != nil {
			return err
		}
		surplus := map[string]int{}
		for _, row := range rows {
			surplus[row["id"]]++
		}
		for id := first; id < end; id++ {
			surplus[fmt.Sprint(id)]--
		}
		maps.DeleteFunc(surplus, func(_ string, n int) bool { return n == 0 })
		if len(surplus) > 0 {
			return fmt.Errorf("%s has %d rows, want %d; too many or too few of each id: %.500s", dir, len(rows), end-first, fmt.Sprint(surplus))
		}
		return nil
	})
}

func ordersAsJSON(first, end int) (rows []string) {
	for id := first; id < end; id++ {
		rows = append(rows, fmt.Sprintf(`{"id":%d}`, id))
	}
	return rows
}

// mustReadInPython checks some columns of a table's directory with DuckDB and pyiceberg, which take the same filter.
func mustReadInPython(t *testing.T, env []string, table, columns, filter string, want []string) {
	t.Helper()
	start := func(name string) *engine {
		return startEngine(t, name, "", slices.Concat([]string{"env"}, env, peers.IcebergReader(t, name)))
	}
	duckDB, pyiceberg := start("duckdb"), start("pyiceberg")
	duckDB.mustReturn(t, fmt.Sprintf("SELECT %s FROM iceberg_scan('%s') WHERE %s", columns, table, filter), want)
	pyiceberg.mustReturn(t, strings.Join([]string{table, columns, filter}, " "), want)
}

func TestIcebergTableOfATopicIsReadWithoutAServer(t *testing.T) {
	tier.Long(t)
	peers.Home(t, "iceberg-readers")
	t.Parallel()
	m := harness.Standalone(t)
	m.Start()
	m.C.Create("orders", 2, 1)
	today := time.Now().UTC().Truncate(24 * time.Hour)
	send := func(at time.Time, value string) {
		harness.Must(t, m.C.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: at, Value: []byte(value)}).FirstErr())
	}
	want := []string{`{"id":0,"price":1.5}`, `{"id":1,"price":2.25}`, `{"id":2,"price":0.5,"customer":{"name":"Åse"},"tags":["a","b"]}`}
	send(today.Add(-time.Millisecond), want[0])
	send(today, want[1])
	m.Do("deploy", icebergFile(m.C, "orders", localWarehouse(m.C)))
	table := localTable(m.C, "orders")
	untilOrders(t, table, 0, 2)
	send(today, want[2])
	eventually(t, func() error { return hasRecords(3, table) })
	m.Stop()

	const columns = "id,price,customer,tags"
	mustReadInPython(t, nil, table, columns, "true", want)
	mustReadInPython(t, nil, table, columns, fmt.Sprintf(`"_timestamp" < '%s'`, today.Format("2006-01-02T15:04:05-07:00")), want[:1])
	version, err := icebergtest.Load(table)
	harness.Must(t, err)
	if files := version.Head().Summary["total-data-files"]; files != "3" {
		t.Errorf("the table has %s files, want one for each day and commit", files)
	}
}

// hasRecords fails unless the summaries of some tables add up to that many records.
func hasRecords(want int64, dirs ...string) error {
	var sum int64
	for _, dir := range dirs {
		table, err := icebergtest.Load(dir)
		if err != nil {
			return err
		}
		var records int64
		_, _ = fmt.Sscan(table.Head().Summary["total-records"], &records) // an empty table has none
		sum += records
	}
	if sum != want {
		return fmt.Errorf("%d tables have %d records, want %d", len(dirs), sum, want)
	}
	return nil
}

func TestIcebergTableOfACompactedTopicHasItsCurrentRows(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := harness.Standalone(t)
	m.Start()
	m.C.Create("orders", 2, 1, "cleanup.policy", "compact")
	sendOrders(m.C, "orders", 0, 25, 10)
	m.Do("deploy", icebergFile(m.C, "orders", localWarehouse(m.C)))
	table := localTable(m.C, "orders")
	untilOrders(t, table, 15, 25)
	sendOrders(m.C, "orders", 25, 28, 10)
	m.Kill()
	m.Start()
	tombstone := &kgo.Record{Topic: "orders", Key: []byte("8")}
	harness.Must(t, m.C.Client().ProduceSync(t.Context(), tombstone).FirstErr())
	untilOrders(t, table, 19, 28)
	m.Stop()
	t.Run("in DuckDB and pyiceberg", func(t *testing.T) { mustReadInPython(t, nil, table, "id", "true", ordersAsJSON(19, 28)) })
}

func TestIcebergDeadLetterLandsOnceWhenRedriven(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	m := harness.Standalone(t)
	_, registry := m.WithRegistry()
	m.Start()
	m.C.Create("orders", 2, 1)
	register := func(name string) int {
		text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":"id","type":"long"}]}`, name)
		version, err := registry.Register(t.Context(), name, schema.Definition{Text: text})
		harness.Must(t, err)
		return version.ID
	}
	send := func(schemaID int, id int64) {
		value := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(schemaID)), id)
		harness.Must(t, m.C.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: value}).FirstErr())
	}
	known := register("Known")
	send(known, 1)
	send(known+1, 0)
	send(known, 2)
	m.Do("deploy", "--no-wait", icebergFile(m.C, "orders", localWarehouse(m.C)))
	table := localTable(m.C, "orders")
	untilOrders(t, table, 1, 3)
	harness.MustContain(t, m.Do("dlq", "list"), "lake/table")

	if id := register("Late"); id != known+1 {
		t.Fatalf("the second schema has the id %d, want %d", id, known+1)
	}
	m.Kill() // the node remembers for a while that the schema was missing
	m.Start()
	m.Do("dlq", "redrive", "lake/table")
	untilOrders(t, table, 0, 3)
	m.Kill()
	m.Start()
	send(known, 3)
	untilOrders(t, table, 0, 4)
	mustHaveNoDeadLetters(t, m, "lake/table")
}

func TestIcebergTablesGetEachRecordOnceWhenTheSinkChangesNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const keys = 50
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders-all", 2, 3)
	c.Create("orders-last", 2, 3, "cleanup.policy", "compact")
	c.Nodes[1].Do("deploy", icebergFile(c, "^orders-.*", localWarehouse(c)))
	var sent int
	send := func() {
		sendOrders(c, "orders-all", sent, sent+keys, keys)
		sendOrders(c, "orders-last", sent, sent+keys, keys)
		sent += keys
	}
	check := func() {
		untilOrders(t, localTable(c, "orders_all"), 0, sent)
		untilOrders(t, localTable(c, "orders_last"), sent-keys, sent)
	}
	rnd := harness.Choices(t, 9400)
	for range harness.Times(1, 3, 30) {
		send()
		check()
		at := slices.IndexFunc(c.Nodes[1:], func(m *harness.Member) bool { return len(m.Metrics("sluice_sink_table_stalled{")) > 0 })
		if at < 0 {
			t.Fatal("no node has metrics of the tables")
		}
		send()
		time.Sleep(time.Duration(rnd.IntN(1500)) * time.Millisecond) // anywhere between two commits
		c.Nodes[1+at].Kill()
		send()
		check()
		c.Nodes[1+at].Start()
	}
	send()
	check()
}

func TestIcebergWarehouseOnS3(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "iceberg-readers")
	t.Parallel()
	s3 := peers.StartMinIO(t)
	table := fillRemoteWarehouse(t, storeInS3(s3), "s3://"+s3.Bucket)
	mustReadInPython(t, s3.Env(), table, "id", "true", remoteOrders())
}

func TestIcebergWarehouseOnHDFS(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "spark")
	t.Parallel()
	hdfs := peers.StartHDFS(t)
	table := fillRemoteWarehouse(t, storeInHDFS(hdfs, hdfs.URL), hdfs.URL)
	spark := startEngine(t, "Spark", "", sparkCommand(t, "lake="+strings.TrimSuffix(table, "/orders")))
	spark.mustReturn(t, "SELECT id FROM lake.orders", remoteOrders())
}

// remoteOrders are the rows that fillRemoteWarehouse leaves.
func remoteOrders() (rows []string) {
	for id := 70; id < 90; id++ {
		rows = append(rows, fmt.Sprintf(`{"id":"%d"}`, id))
	}
	return rows
}

// fillRemoteWarehouse upserts 90 orders with 20 keys under kills, widens their ids to text, and returns the table's location.
func fillRemoteWarehouse(t *testing.T, store remoteStore, url string) string {
	m, dir := harness.Standalone(t), fmt.Sprint("/warehouse-", time.Now().UnixNano())
	m.Wrap = append([]string{"env", "HOME=" + m.C.Dir, "HADOOP_USER_NAME=hdfs"}, store.env...)
	m.Start()
	m.C.Create("orders", 2, 1, "cleanup.policy", "compact")
	m.Do("deploy", icebergFile(m.C, "orders", fmt.Sprintf("warehouse: %q", url+dir)))
	for sent := 0; sent < 90; sent += 30 {
		sendOrders(m.C, "orders", sent, sent+15, 20)
		untilCommitted(t, m)
		sendOrders(m.C, "orders", sent+15, sent+30, 20)
		m.Kill()
		m.Start()
	}
	for _, value := range [][]byte{[]byte(`{"id":"A-1"}`), nil} {
		untilCommitted(t, m)
		harness.Must(t, m.C.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte("A-1"), Value: value}).FirstErr())
	}
	untilCommitted(t, m)
	m.Stop()
	copied := filepath.Join(m.C.Dir, "copy")
	store.download(t, dir+"/orders", copied)
	untilOrders(t, copied, 70, 90)
	harness.Must(t, os.RemoveAll(copied))
	return url + dir + "/orders"
}

// untilCommitted waits until the agent lake has read its topics, and its tables lack nothing.
func untilCommitted(t *testing.T, m *harness.Member) {
	t.Helper()
	eventually(t, func() error {
		offsets, _ := m.C.Admin().FetchOffsets(t.Context(), "sluice.lake.in")
		ends, err := m.C.Admin().ListEndOffsets(t.Context(), "orders")
		for partition, end := range ends["orders"] {
			if at := offsets["orders"][partition].At; at < end.Offset {
				return fmt.Errorf("the sink is at %d of %d in partition %d", at, end.Offset, partition)
			}
		}
		if age := harness.SumOfMetric(m.Is(), "sluice_sink_table_oldest_uncommitted_age_seconds{"); age > 0 {
			return fmt.Errorf("a record is uncommitted for %vs", age)
		}
		return err
	})
}
