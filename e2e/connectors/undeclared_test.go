package connectors

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

const undeclaredTopology = `version: 1
schemas:
  orders-value: {type: json, compatibility: NONE, schema: '{"type":"object","properties":{"id":{"type":"integer"}MORE}}'}
topics:
  orders: {partitions: 1}
agents:
  shop:
    channels:
      lake: {type: topic, topic: orders}
      appends: {type: topic, topic: orders}
      upserts: {type: topic, topic: orders}
    sinks:
      lake:
        type: hdfs
        channel: lake
        hdfs: {path: "file://DIR/lake/%{topic}", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.input: registry
      appends: {type: iceberg, channel: appends, warehouse: "file://DIR/appends", commitInterval: 1s}
      upserts: {type: iceberg, channel: upserts, warehouse: "file://DIR/upserts", commitInterval: 1s, mode: upsert}
`

// The versions of that schema. The last declares a member within an object that the one before has declared.
const (
	declaredObjects = `,"to":{"type":"object","required":["city"],"properties":{"city":{"type":"string"},"zip":{"type":"integer"}GEO}}` +
		`,"tags":{"type":"array","items":{"type":"string"}},"extra":{}` +
		`,"items":{"type":"array","items":{"type":"object","properties":{"price":{"type":"integer"},"sizes":{"type":"array","items":{"type":"integer"}}}}}`
	declaredGeo = `,"geo":{"type":"object","properties":{"lat":{"type":"number"}}}`
)

func TestObjectsAndListsThatASchemaDeclaresLaterHaveTheirEarlierValues(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	testUndeclared(t, duckDBForDrift(t))
}

func TestSparkReadsTheEarlierValuesOfObjectsAndLists(t *testing.T) {
	tier.Full(t)
	testUndeclared(t, sparkForDrift(t))
}

func testUndeclared(t *testing.T, reader driftReader) {
	m := harness.Standalone(t)
	url, _ := m.WithRegistry()
	m.Start()
	sinks, sent := []string{"lake", "appends", "upserts"}, 0
	// land returns when all tables have the records, which follow a new version of the schema.
	land := func(properties string, records ...string) {
		file := filepath.Join(m.C.Dir, "shop.yaml")
		harness.WriteFile(t, file, strings.NewReplacer("MORE", properties, "DIR", m.C.Dir).Replace(undeclaredTopology))
		m.Do("deploy", file)
		var lines string
		for _, members := range records {
			sent++
			lines += fmt.Sprintf(`%d|{"id":%[1]d%s}`+"\n", sent, members)
		}
		if _, said, code := harness.CallWith(t, lines, "topic", "produce", "orders", "--key-separator", "|",
			"--schema", "orders-value", "--schema-registry", url, "--bootstrap-server", m.Kafka); code != 0 {
			t.Fatal(said)
		}
		for _, sink := range sinks {
			eventually(t, func() error {
				e, err := reader.open(t, sink, filepath.Join(m.C.Dir, sink, "orders"))
				if err != nil {
					return err
				}
				got, err := e.try(t, "SELECT count(*) AS records FROM lake")
				if want := fmt.Sprintf(`{"records":%d}`, sent); err == nil && !slices.Equal(got, []string{want}) {
					err = fmt.Errorf("%s has %s, want %s", sink, got, want)
				}
				return err
			})
		}
	}
	land("", "")
	land("",
		`,"to":{"city":"Dresden","zip":"01067","geo":{"lat":51.05},"note":"ring"},"tags":["a",7],"extra":{"any":[1]}`,
		`,"to":{"zip":10115},"tags":[],"items":[{"price":20,"sizes":[1,2]},{"price":19.99}],"extra":"x"`,
		`,"to":"pickup"`)
	land(strings.Replace(declaredObjects, "GEO", "", 1), `,"to":{"city":"Bonn","zip":53111},"items":[{"price":5}]`, `,"tags":["b"]`)
	m.Kill()
	m.Start()
	land(strings.Replace(declaredObjects, "GEO", declaredGeo, 1), `,"to":{"city":"Kiel","geo":{"lat":54.32}}`, "")
	for _, sink := range sinks {
		mustHaveNoDeadLetters(t, m, "shop/"+sink)
	}
	m.Stop()

	for _, sink := range sinks {
		e, err := reader.open(t, sink, filepath.Join(m.C.Dir, sink, "orders"))
		harness.Must(t, err)
		e.mustReturn(t, "SELECT id, l.to.city, l.to.zip, l.to.geo.lat, tags, items, extra, _unknown FROM lake l", []string{
			`{"id":1}`,
			`{"id":2,"city":"Dresden","zip":"01067","lat":51.05,"tags":["a","7"],"extra":"{\"any\":[1]}","_unknown":"{\"to.note\":\"ring\"}"}`,
			`{"id":3,"zip":"10115","tags":[],"items":[{"price":20.0,"sizes":[1,2]},{"price":19.99}],"extra":"\"x\""}`,
			`{"id":4,"_unknown":"{\"to\":\"pickup\"}"}`,
			`{"id":5,"city":"Bonn","zip":"53111","items":[{"price":5.0}]}`,
			`{"id":6,"tags":["b"]}`,
			`{"id":7,"city":"Kiel","lat":54.32}`,
			`{"id":8}`,
		})
	}
}
