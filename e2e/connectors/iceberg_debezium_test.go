package connectors

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

var debeziumTables = []string{"orders", "carts", "articles", "accounts"}

func TestIcebergTablesFromDebeziumEqualPostgres(t *testing.T) {
	tier.Full(t)
	for _, peer := range []string{"debezium", "iceberg", "iceberg-readers", "spark"} {
		peers.Home(t, peer)
	}
	t.Parallel()
	const credential = "sluice:catalog-secret"
	postgres, store, m := peers.Start(t, "postgres"), peers.StartMinIO(t), harness.Standalone(t)
	catalog := peers.StartIceberg(t, store, credential)
	spark := startEngine(t, "Spark", "", sparkCommand(t, "rest="+catalog.URL+","+credential))
	m.Wrap = append(append([]string{"env"}, store.Env()...), "AWS_SECRET_ACCESS_KEY=wrong") // only the vended keys work
	registry, _ := m.WithRegistry()
	m.Start()
	connect := peers.Start(t, "debezium", "DEBEZIUM_BROKERS="+m.Kafka)
	psql(t, postgres, "-f", "../testdata/debezium/snapshot.sql", "-f", "../testdata/debezium/upserts.sql")

	var topics []string
	for name, converter := range debeziumConverters {
		for _, table := range debeziumTables {
			topics = append(topics, name+".public."+table)
			m.C.Create(name+".public."+table, 2, 1)
		}
		startDebezium(t, connect, postgres, name, converter, registry)
	}
	m.Do("deploy", icebergFile(m.C, `^\w+\.public\..*`, fmt.Sprintf("catalog: %q, catalog.credential: %q", catalog.URL, credential)))
	compare := func(readers ...string) {
		t.Helper()
		out, err := pythonOf(t, "iceberg-readers", "", nil, append([]string{"../testdata/debezium/compare_iceberg.py", m.C.Dir, catalog.URL, credential}, readers...)...)
		mustHaveNoDeadLetters(t, m, "lake/table")
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		t.Log(out)
	}
	nameOf := func(topic string) string { return "default." + strings.ReplaceAll(topic, ".", "_") }
	tablesAreEqual := func() {
		t.Helper()
		for _, table := range debeziumTables {
			harness.WriteFile(t, filepath.Join(m.C.Dir, table+".jsonl"), psql(t, postgres, "-Atc", "select to_json(t) from "+table+" t"))
		}
		compare("duckdb", "pyiceberg")
		for _, topic := range topics {
			spark.query(t, fmt.Sprintf("INSERT OVERWRITE DIRECTORY '%s/spark/%s' USING parquet SELECT * FROM rest.%s", m.C.Dir, topic, nameOf(topic)))
		}
		compare("spark")
	}
	rnd := harness.Choices(t, 9401)
	changeUnderKills := func() {
		for range harness.Times(3, 3, 20) {
			for range 3 + rnd.IntN(8) {
				psql(t, postgres, "-c", "call churn()")
				time.Sleep(time.Duration(rnd.IntN(600)) * time.Millisecond)
			}
			m.Kill()
			m.Start()
		}
	}

	tablesAreEqual()
	_, err := m.C.Admin().UpdatePartitions(t.Context(), 3, topics...)
	harness.Must(t, err)
	changeUnderKills()
	tablesAreEqual()

	for _, topic := range topics {
		eventually(t, func() error { // the sink's own maintenance may get in the way
			rows, err := spark.try(t, fmt.Sprintf("CALL rest.system.rewrite_data_files(table => '%s', options => map('rewrite-all', 'true'))", nameOf(topic)))
			if err == nil && strings.Contains(rows[0], `"rewritten_data_files_count":0`) {
				t.Fatalf("Spark has rewritten nothing of %s: %s", topic, rows)
			}
			return err
		})
	}
	psql(t, postgres, "-f", "../testdata/debezium/changes.sql", "-c", "call churn()")
	tablesAreEqual() // the sink that ran during the rewrite has noticed it
	changeUnderKills()
	tablesAreEqual()
}
