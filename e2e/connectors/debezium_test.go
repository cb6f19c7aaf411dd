package connectors

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// debeziumAgent is the manual's recipe, for the connector that is named after its serializer.input.
const debeziumAgent = `
  INPUT:
    channels:
      changes: {type: topic, topic: "^INPUT.public..*"}
    sinks:
      files:
        type: hdfs
        channel: changes
        hdfs: {path: "file://DIR/lake/%{topic}/year=%Y", timeZone: UTC, rollInterval: 1, rollSize: 0, rollCount: 0}
        timeField: created
        serializer: parquet
        serializer.input: INPUT
        serializer.unwrap: debezium
        serializer.recordColumns: key partition offset timestamp
`

const jsonConverter = "org.apache.kafka.connect.json.JsonConverter"

// debeziumConverters are by the name of their connector.
var debeziumConverters = map[string]string{"connect": jsonConverter, "json": jsonConverter, "registry": "RegistryAvroConverter"}

func TestTheLastRowOfEachKeyFromDebeziumEqualsTheTable(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "debezium")
	peers.Home(t, "parquet-readers")
	t.Parallel()
	postgres, m := peers.Start(t, "postgres"), harness.Standalone(t)
	registry, _ := m.WithRegistry()
	m.Start()
	connect := peers.Start(t, "debezium", "DEBEZIUM_BROKERS="+m.Kafka)
	psql(t, postgres, "-f", "../testdata/debezium/snapshot.sql")

	topology := "version: 1\nagents:"
	for input, converter := range debeziumConverters {
		topology += strings.NewReplacer("INPUT", input, "DIR", m.C.Dir).Replace(debeziumAgent)
		m.C.Create(input+".public.orders", 2, 1) // a pattern must match something
		startDebezium(t, connect, postgres, input, converter, registry)
	}
	file := filepath.Join(m.C.Dir, "lake.yaml")
	harness.WriteFile(t, file, topology)
	m.Do("deploy", file)
	lakeEqualsTables := func() {
		t.Helper()
		for _, table := range []string{"orders", "carts"} {
			harness.WriteFile(t, filepath.Join(m.C.Dir, table+".jsonl"), psql(t, postgres, "-Atc", "select to_json(t) from "+table+" t"))
		}
		out, err := pythonOf(t, "parquet-readers", "", nil, "../testdata/debezium/compare.py", m.C.Dir, "../../docs/pipelines/tables.md")
		for input := range debeziumConverters {
			mustHaveNoDeadLetters(t, m, input+"/files")
		}
		if t.Log(out); err != nil {
			t.Fatal(err)
		}
	}
	lakeEqualsTables()
	for input := range debeziumConverters {
		_, err := m.C.Admin().UpdatePartitions(t.Context(), 3, input+".public.orders")
		harness.Must(t, err)
	}
	m.Kill()
	m.Start()
	psql(t, postgres, "-f", "../testdata/debezium/changes.sql")
	lakeEqualsTables()
}

func TestTheManualsQueryGivesTheCurrentRowsOfGeneratedChanges(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, readers := range []string{"parquet-readers", "iceberg-readers"} { // each has another release of DuckDB
		seed := strconv.Itoa(harness.Choices(t, 9402).IntN(1 << 30))
		histories := strconv.Itoa(harness.Times(200, 300, 3000))
		out, err := pythonOf(t, readers, "", nil, "../testdata/debezium/current_rows.py", "../../docs/pipelines/tables.md", seed, histories)
		if t.Log(out); err != nil {
			t.Error(err)
		}
	}
}

func psql(t *testing.T, postgres *peers.Peer, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), filepath.Join(postgres.Home, "env/bin/psql"),
		append(args, "-Xq", "-v", "ON_ERROR_STOP=1", strings.TrimPrefix(postgres.Values["url"], "jdbc:"))...)
	c.Env = append(os.Environ(), "PGUSER="+postgres.Values["user"], "PGPASSWORD="+postgres.Values["password"], "PGCLIENTENCODING=UTF8")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("psql %s: %v: %s", args, err, out)
	}
	return string(out)
}

// startDebezium adds a connector that writes each table to the topic NAME.public.TABLE.
func startDebezium(t *testing.T, connect, postgres *peers.Peer, name, converter, registry string) {
	db, err := url.Parse(strings.TrimPrefix(postgres.Values["url"], "jdbc:"))
	harness.Must(t, err)
	config := map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "skipped.operations": "none",
		"database.hostname": db.Hostname(), "database.port": db.Port(), "database.dbname": "postgres",
		"database.user": postgres.Values["user"], "database.password": postgres.Values["password"],
		"topic.prefix": name, "slot.name": name, "publication.name": name,
		"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1",
		"key.converter": converter, "key.converter.schema.registry.url": registry,
		"value.converter": converter, "value.converter.schema.registry.url": registry,
		"value.converter.replace.null.with.default": "false", "producer.override.metadata.max.age.ms": "1000",
	}
	if name == "json" {
		maps.Copy(config, map[string]string{
			"key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false",
			"decimal.handling.mode": "string", "time.precision.mode": "isostring",
		})
	}
	body, err := json.Marshal(map[string]any{"name": name, "config": config})
	harness.Must(t, err)
	response, err := http.Post(connect.Values["url"]+"/connectors", "application/json", bytes.NewReader(body))
	harness.Must(t, err)
	defer func() { _ = response.Body.Close() }()
	if answer, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusCreated {
		t.Fatalf("create connector %s: %s", name, answer)
	}
}
