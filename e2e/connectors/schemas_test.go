package connectors

import (
	"fmt"
	neturl "net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// pythonOf runs Python with the packages of a peer, in dir.
func pythonOf(t *testing.T, peer, dir string, env []string, args ...string) (string, error) {
	c := exec.CommandContext(t.Context(), "python3", args...)
	c.Dir, c.Env = dir, slices.Concat(os.Environ(), env, []string{"PYTHONPATH=" + peers.Home(t, peer)})
	out, err := c.CombinedOutput()
	return string(out), err
}

func TestConfluentsSerializersRoundTripAllFormats(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "confluent-python")
	t.Parallel()
	m := harness.Standalone(t)
	url, _ := m.WithRegistry()
	m.Start()
	env := []string{"BROKERS=" + m.Kafka, "SR_URL=" + url}
	if out, err := pythonOf(t, "confluent-python", "", env, "../testdata/schemas/serializers.py", harness.Binary(), m.C.Dir); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	t.Run("its own tests", func(t *testing.T) {
		checkout := os.Getenv("SLUICE_CONFLUENT_PYTHON")
		if checkout == "" {
			t.Skip("they are not in its package: set SLUICE_CONFLUENT_PYTHON to a checkout of confluent-kafka-python")
		}
		// One test downloads Kafka. Another expects the code 409, and so fails against Confluent 8 too.
		out, _ := pythonOf(t, "confluent-python", checkout, env, "-m", "pytest", "-q", "--tb=short", "--timeout=120", "-k", "not cp_7_0_1", "tests/integration/schema_registry/_sync")
		harness.MustContain(t, out, "assert 40901 == 409", "\n1 failed, 49 passed")
	})
}

const typedLake = `version: 1
topics:
  orders-eu: {partitions: 2}
  other: {partitions: 1}
schemas:
  order:
    schema: '{"type":"record","name":"Order","fields":[FIELD{"name":"id","type":"long"},{"name":"country","type":"string"}]}'
agents:
  lake:
    channels:
      orders: {type: topic, topic: "^orders-.*"}
    sinks:
      files:
        type: hdfs
        channel: orders
        hdfs: {path: "file://DIR/out/c=%{body.country}", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.input: registry
        serializer.tombstones: skip
        serializer.recordColumns: key topic partition offset timestamp headers
`

const typedLakeQuery = `
import duckdb
print(duckdb.sql("""select count(*), count(distinct id), count(coupon), count(distinct (_topic, _partition, _offset)),
  bool_and(c = country and _key = id::text and _headers['by'] = 'test' and _timestamp > now() - interval 1 day)
  from read_parquet('out/*/*.parquet', union_by_name = true)""").fetchall()[0])
print(duckdb.sql("select count(distinct name), bool_and(field_id is null) from parquet_schema('out/*/*.parquet') where name in ('id', 'coupon')").fetchall()[0])
`

// The registry is another node's, so that it can be down while the sink runs.
func TestATopicWhoseSchemaGainsAFieldLandsAsParquet(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	outside, m := harness.Standalone(t), harness.Standalone(t)
	url, _ := outside.WithRegistry()
	m.Args = []string{"--schema-registry", url}
	outside.Start()
	m.Start()
	withField := func(field string) string {
		file := filepath.Join(m.C.Dir, "lake.yaml")
		harness.WriteFile(t, file, strings.NewReplacer("FIELD", field, "DIR", m.C.Dir).Replace(typedLake))
		return file
	}
	sent := 0
	produce := func(topic, version, more string) {
		lines := "gone|-\n"
		for end := sent + 100; sent < end; sent++ {
			lines += fmt.Sprintf(`%d|{"id":%[1]d,"country":"c%d"%s}`+"\n", sent, sent%2, more)
		}
		if _, said, code := harness.CallWith(t, lines, "topic", "produce", topic, "--key-separator", "|", "--null", "-", "-H", "by=test",
			"--schema", version, "--schema-registry", url, "--bootstrap-server", m.Kafka); code != 0 {
			t.Fatal(said)
		}
	}
	committed := func(want int64) {
		harness.Until(t, fmt.Sprint(want, " records are committed"), func() bool {
			offsets, _ := m.C.Admin().FetchOffsets(t.Context(), "sluice.lake.orders")
			var sum int64
			offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
			return sum == want
		})
	}
	m.Do("deploy", withField(""))
	produce("orders-eu", "order", "")
	produce("other", "order", "")
	harness.ExpectExit(t, 78, "field coupon: it has no default", "plan", withField(`{"name":"coupon","type":"string"},`), "--server", m.HTTP)
	m.Do("deploy", withField(`{"name":"coupon","type":["null","string"],"default":null},`))
	m.C.Create("orders-asia", 2, 1)
	produce("orders-eu", "order", `,"coupon":"x"`)
	produce("orders-eu", "order@1", "")
	produce("orders-asia", "order", `,"coupon":"y"`)
	outside.Stop()
	m.Kill()
	m.Start()
	for _, value := range []string{"\x00\x00\x00\x00\x01\x01\x04c0", "\x00\x00\x00\x00\x01\x01"} { // an order with id -1, and half of it
		harness.Must(t, m.C.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders-eu", Key: []byte("-1"), Value: []byte(value),
			Headers: []kgo.RecordHeader{{Key: "by", Value: []byte("test")}}}).FirstErr())
	}
	m.Is().UntilReason("schema registry is unavailable")
	outside.Start()
	committed(4*101 + 2)
	if letters := m.Is().Get("/api/v1/dlq/letters?queue=lake/files"); strings.Count(letters, `"reason"`) != 1 || !strings.Contains(letters, "field country") {
		t.Errorf("want the half order as the only dead letter, got %s", letters)
	}
	m.Stop()
	t.Run("DuckDB", func(t *testing.T) {
		if out, err := pythonOf(t, "parquet-readers", m.C.Dir, nil, "-c", typedLakeQuery); err != nil || out != "(401, 401, 200, 401, True)\n(2, True)\n" {
			t.Errorf("DuckDB reads %s (%v)", out, err)
		}
	})
}

const typedCopy = `version: 1
schemas:
  in-value: {type: protobuf, schema: 'syntax = "proto3"; message Order { string country = 1; }'}
topics:
  in: {partitions: 1}
  strict: {partitions: 1, configs: {confluent.value.schema.validation: true}}
agents:
  a:
    channels:
      c: {type: topic, topic: in}
    sinks:
      k: {type: kafka, channel: c, allowTopicOverride: false, kafka: {bootstrap.servers: "this-node:9092", topic: strict}}
`

func TestANodeStartsBeforeItsRegistryAndThenDecodesEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	outside, m := harness.Standalone(t), harness.Standalone(t)
	url, _ := outside.WithRegistry()
	file := filepath.Join(m.C.Dir, "copy.yaml")
	harness.WriteFile(t, file, typedCopy)
	m.Args = []string{"--schema-registry", url, file}
	m.Start()
	const waiting = "are not registered yet"
	harness.MustContain(t, m.Is().Get("/api/v1/status"), waiting)
	outside.Start()
	harness.Until(t, "the schemas are registered", func() bool { return !strings.Contains(m.Is().Get("/api/v1/status"), waiting) })

	const filter = `json.country=="NO"`
	onlyNorway := func(where, text string) {
		t.Helper()
		if text = strings.NewReplacer(`\"`, `"`, `""`, `"`).Replace(text); !strings.Contains(text, `{"country":"NO"}`) || strings.Contains(text, `"SE"`) {
			t.Errorf("%s shows %s", where, text)
		}
	}
	for _, component := range []string{"a.k", "topic/in"} {
		var out harness.SyncBuffer
		tap := harness.Command(nil, "tap", component, "--where", filter, "--server", m.HTTP)
		tap.Stdout = &out
		harness.Must(t, tap.Start())
		t.Cleanup(func() { _, _ = tap.Process.Kill(), tap.Wait() })
		harness.Until(t, "the tap of "+component+" shows a record", func() bool {
			harness.CallWith(t, `{"country":"SE"}`+"\n"+`{"country":"NO"}`, "topic", "produce", "in", "--schema-registry", url, "--bootstrap-server", m.Kafka)
			return strings.Contains(out.String(), "country")
		})
		onlyNorway(component, out.String())
	}
	for _, format := range []string{"jsonl", "csv"} {
		onlyNorway(format, m.Is().Get("/api/v1/records/export?topic=in&format="+format+"&filter="+neturl.QueryEscape(filter)))
	}
	var letters string
	harness.Until(t, "the sink has made a dead letter", func() bool {
		letters, _, _ = harness.Call(t, "dlq", "list", "a/k", "--where", filter, "-o", "json", "--server", m.HTTP)
		return strings.Contains(letters, "not a version of subject strict-value")
	})
	onlyNorway("dlq list", letters)
	// The node does not pass an outside registry on.
	harness.ExpectExit(t, 0, `"valueSchema":{"id":"1","error":"no schema registry`, "topic", "consume", "in", "-n", "1", "-o", "json", "--bootstrap-server", m.Kafka)
}
