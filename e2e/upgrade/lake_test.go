package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const lakeAgent = `version: 1
agents:
  NAME:
    INTAKE
    sinks:
      files:
        type: hdfs
        channel: in
        hdfs: {path: "file://DIR/NAME", rollInterval: 1, rollSize: 0, rollCount: 0}
        serializer: parquet
        serializer.INPUT
`

func TestALakeOfTheReleaseKeepsItsColumnsAndOnlyANewOneIsStrict(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.FifthRelease, checkLakeColumns)
}

func checkLakeColumns(t *testing.T, from harness.Release) {
	const fixed = `schema: '{"type":"record","name":"R","fields":[{"name":"at","type":{"type":"int","logicalType":"time-millis"}}]}'`
	const topic = "channels: {in: {type: topic, topic: rows}}"
	const file = "channels: {in: {type: file}}\n    sources: {r: {type: kafka, channels: [in], kafka: " +
		"{bootstrap.servers: 'this-node:9092', topics: rows, consumer: {group.id: NAME, auto.offset.reset: earliest}}}}"
	inputs := map[string][2]string{"fixed": {topic, fixed}, "typed": {topic, "input: connect"}, "fixedfile": {file, fixed}, "typedfile": {file, "input: connect"}}
	const value = `{"at":1,"schema":{"type":"struct","fields":[{"field":"at","type":"int32","name":"io.debezium.time.Time"}]},"payload":{"at":1}}`
	d := from.Data(t, "lakes")
	m := d.Standalone("")
	deploy := func(age string) {
		for kind, input := range inputs {
			path, text := filepath.Join(m.C.Dir, age+kind+".yaml"), strings.Replace(lakeAgent, "INTAKE", input[0], 1)
			harness.WriteFile(t, path, strings.NewReplacer("NAME", age+kind, "DIR", m.C.Dir, "INPUT", input[1]).Replace(text))
			m.Do("deploy", path)
		}
	}
	// columns waits for some rows, and returns the types and ids that their column has in the files.
	columns := func(lake string, rows int) (found []string) {
		harness.Until(t, fmt.Sprint(lake, " has ", rows, " rows"), func() bool {
			names, _ := filepath.Glob(filepath.Join(m.C.Dir, lake, "*.parquet"))
			count := 0
			found = nil
			for _, name := range names {
				content, err := os.ReadFile(name)
				harness.Must(t, err)
				file := parquettest.Read(t, content)
				count += file.Rows
				found = append(found, fmt.Sprint("type ", file.Columns["at"].Type, ", id ", file.Columns["at"].FieldID))
			}
			return count >= rows
		})
		return slices.Compact(found)
	}
	produce := func() {
		harness.Must(t, m.C.NewClient().ProduceSync(t.Context(), &kgo.Record{Topic: "rows", Value: []byte(value)}).FirstErr())
	}
	before := map[string][]string{}
	d.Written(&before, func([]string) {
		m.Start()
		m.C.Create("rows", 1, 1)
		produce()
		deploy("old")
		for kind := range inputs {
			before[kind] = columns("old"+kind, 1)
		}
		m.Stop()
	})
	m.Start()
	deploy("new")
	for rows := 2; rows <= 3; rows++ {
		produce()
		for kind := range inputs {
			if got := columns("old"+kind, rows); !slices.Equal(got, before[kind]) {
				t.Errorf("the %s lake had the column %q, and has %q", kind, before[kind], got)
			}
			if got, want := columns("new"+kind, rows), []string{"type 6, id 0"}; !slices.Equal(got, want) {
				t.Errorf("the new %s lake has the column %q, want %q: text without an id", kind, got, want)
			}
		}
		m.Stop()
		m.Start()
	}
}
