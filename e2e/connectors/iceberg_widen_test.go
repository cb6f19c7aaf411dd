package connectors

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// wideningOrders are two orders as they are sent, and the first as the table has it after the second.
var wideningOrders = struct{ first, second, widened string }{
	first:   `{"id":1,"amount":20,"o":{"a":1,"b":2},"tags":[1,2],"items":[{"n":3}]}`,
	second:  `{"id":2,"amount":19.99,"o":{"a":"x","b":2},"tags":["y"],"items":[{"n":"z"}]}`,
	widened: `{"id":1,"amount":20.0,"o":{"a":"1","b":2},"tags":["1","2"],"items":[{"n":"3"}]}`,
}

const wideningColumns = "id,amount,o,tags,items"

func sendCommitted(t *testing.T, m *harness.Member, key, value string) {
	t.Helper()
	harness.Must(t, m.C.Client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value)}).FirstErr())
	untilCommitted(t, m)
}

func TestIcebergColumnsWidenForAllEnginesThroughACatalog(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "spark")
	peers.Home(t, "iceberg-readers")
	t.Parallel()
	catalog := peers.StartIceberg(t, nil, "")
	spark := startEngine(t, "Spark", "", sparkCommand(t, "rest="+catalog.URL))
	m := harness.Standalone(t)
	m.Start()
	m.C.Create("orders", 1, 1, "cleanup.policy", "compact")
	m.Do("deploy", icebergFile(m.C, "orders", fmt.Sprintf("catalog: %q, namespace: shop", catalog.URL)))
	const table = "rest.shop.orders"
	mustHave := func(want ...string) {
		t.Helper()
		query := "SELECT " + wideningColumns + " FROM " + table
		spark.query(t, "REFRESH TABLE "+table)
		spark.mustReturn(t, query, want)
		startEngine(t, "DuckDB", "", peers.IcebergReader(t, "duckdb", catalog.URL)).mustReturn(t, query, want)
		startEngine(t, "pyiceberg", "", peers.IcebergReader(t, "pyiceberg", catalog.URL)).mustReturn(t, "shop.orders "+wideningColumns, want)
	}
	orders := wideningOrders
	sendCommitted(t, m, "1", `{"id":1,"amount":5}`)
	sendCommitted(t, m, "1", orders.first)
	spark.query(t, "ALTER TABLE "+table+" CREATE TAG narrow")
	sendCommitted(t, m, "2", orders.second)
	mustHave(orders.widened, orders.second)
	spark.mustReturn(t, "SELECT id FROM "+table+" WHERE amount > 19.995 AND o.a = '1'", []string{`{"id":1}`})
	spark.mustReturn(t, "SELECT "+wideningColumns+" FROM "+table+" VERSION AS OF 'narrow'", []string{orders.first})

	// Spark rewrites the files, and the sink then rewrites Spark's.
	spark.query(t, "CALL rest.system.rewrite_data_files(table => 'shop.orders', options => map('rewrite-all', 'true'))")
	free := strings.Replace(orders.second, "19.99", `"free"`, 1)
	sendCommitted(t, m, "2", free)
	asText := strings.Replace(orders.widened, "20.0", `"20"`, 1)
	mustHave(asText, free)

	spark.query(t, "CALL rest.system.set_current_snapshot(table => 'shop.orders', ref => 'narrow')")
	sendCommitted(t, m, "2", free)
	mustHave(asText, free)
}
