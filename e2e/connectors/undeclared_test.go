package connectors

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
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
        serializer.maxRewriteBytes: LIMIT
      appends: {type: iceberg, channel: appends, warehouse: "file://DIR/appends", commitInterval: 1s, maxRewriteBytes: LIMIT}
      upserts: {type: iceberg, channel: upserts, warehouse: "file://DIR/upserts", commitInterval: 1s, maxRewriteBytes: LIMIT, mode: upsert}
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
	s := startShop(t, reader)
	s.deploy("", ampleRewrite)
	s.land("")
	s.land(
		`,"to":{"city":"Dresden","zip":"01067","geo":{"lat":51.05},"note":"ring"},"tags":["a",7],"extra":{"any":[1]}`,
		`,"to":{"zip":10115},"tags":[],"items":[{"price":20,"sizes":[1,2]},{"price":19.99}],"extra":"x"`,
		`,"to":"pickup"`)
	s.deploy(strings.Replace(declaredObjects, "GEO", "", 1), ampleRewrite)
	s.land(`,"to":{"city":"Bonn","zip":53111},"items":[{"price":5}]`, `,"tags":["b"]`)
	s.m.Kill()
	s.m.Start()
	s.deploy(strings.Replace(declaredObjects, "GEO", declaredGeo, 1), ampleRewrite)
	s.land(`,"to":{"city":"Kiel","geo":{"lat":54.32}}`, "")
	s.mustEndWith("SELECT id, l.to.city, l.to.zip, l.to.geo.lat, tags, items, extra, _unknown FROM lake l",
		`{"id":1}`,
		`{"id":2,"city":"Dresden","zip":"01067","lat":51.05,"tags":["a","7"],"extra":"{\"any\":[1]}","_unknown":"{\"to.note\":\"ring\"}"}`,
		`{"id":3,"zip":"10115","tags":[],"items":[{"price":20.0,"sizes":[1,2]},{"price":19.99}],"extra":"\"x\""}`,
		`{"id":4,"_unknown":"{\"to\":\"pickup\"}"}`,
		`{"id":5,"city":"Bonn","zip":"53111","items":[{"price":5.0}]}`,
		`{"id":6,"tags":["b"]}`,
		`{"id":7,"city":"Kiel","lat":54.32}`,
		`{"id":8}`,
	)
}

func TestObjectsAndListsThatCannotBeFilledShowInHealthUntilTheyAre(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const declared = `,"to":{"type":"object","properties":{"city":{"type":"string"}}},"extra":{}`
	s := startShop(t, duckDBForDrift(t))
	s.deploy("", "1")
	s.land(`,"to":{"city":"Dresden"},"extra":[1]`)
	s.deploy(declared, "1")
	s.land(`,"to":{"city":"Bonn"}`)
	for _, sink := range shopSinks {
		s.m.Is().UntilReason("(extra", "to.city), ", "sluice table merge shop "+sink)
	}
	s.deploy(declared, ampleRewrite)
	for _, sink := range shopSinks {
		s.m.Do("table", "merge", "shop", sink, "extra")
	}
	s.land("") // which fills the other column
	harness.Until(t, "health advises no merge", func() bool { return !strings.Contains(s.m.Is().Get("/readyz?verbose"), "merge") })
	s.mustEndWith("SELECT id, l.to.city, extra, _unknown FROM lake l", `{"id":1,"city":"Dresden","extra":"[1]"}`, `{"id":2,"city":"Bonn"}`, `{"id":3}`)
}

const ampleRewrite = "1000000000"

var shopSinks = []string{"lake", "appends", "upserts"}

// shop is a node for undeclaredTopology.
type shop struct {
	t        *testing.T
	m        *harness.Member
	reader   driftReader
	registry string
	sent     int
}

func startShop(t *testing.T, reader driftReader) *shop {
	s := &shop{t: t, m: harness.Standalone(t), reader: reader}
	s.registry, _ = s.m.WithRegistry()
	s.m.Start()
	return s
}

// deploy registers a version of the schema with these further properties.
func (s *shop) deploy(properties, maxRewriteBytes string) {
	file := filepath.Join(s.m.C.Dir, "shop.yaml")
	harness.WriteFile(s.t, file, strings.NewReplacer("MORE", properties, "LIMIT", maxRewriteBytes, "DIR", s.m.C.Dir).Replace(undeclaredTopology))
	s.m.Do("deploy", file)
}

// land sends a record with each of these further members, and returns when all tables have them.
func (s *shop) land(records ...string) {
	var lines string
	for _, members := range records {
		s.sent++
		lines += fmt.Sprintf(`%d|{"id":%[1]d%s}`+"\n", s.sent, members)
	}
	if _, said, code := harness.CallWith(s.t, lines, "topic", "produce", "orders", "--key-separator", "|",
		"--schema", "orders-value", "--schema-registry", s.registry, "--bootstrap-server", s.m.Kafka); code != 0 {
		s.t.Fatal(said)
	}
	for _, sink := range shopSinks {
		eventually(s.t, func() error {
			e, err := s.open(sink)
			if err != nil {
				return err
			}
			got, err := e.try(s.t, "SELECT count(*) AS records FROM lake")
			if want := fmt.Sprintf(`{"records":%d}`, s.sent); err == nil && !slices.Equal(got, []string{want}) {
				err = fmt.Errorf("%s has %s, want %s", sink, got, want)
			}
			return err
		})
	}
}

func (s *shop) open(sink string) (*engine, error) {
	return s.reader.open(s.t, sink, filepath.Join(s.m.C.Dir, sink, "orders"))
}

// mustEndWith stops the node, and runs a query on each table.
func (s *shop) mustEndWith(sql string, want ...string) {
	for _, sink := range shopSinks {
		mustHaveNoDeadLetters(s.t, s.m, "shop/"+sink)
	}
	s.m.Stop()
	for _, sink := range shopSinks {
		e, err := s.open(sink)
		harness.Must(s.t, err)
		e.mustReturn(s.t, sql, want)
	}
}
