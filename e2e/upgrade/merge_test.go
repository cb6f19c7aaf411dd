package upgrade

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/internal/icebergtest"
	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const tablesAgent = `version: 1
agents:
  shop:
    channels: {a: {type: topic, topic: orders}, b: {type: topic, topic: orders}, c: {type: topic, topic: orders}}
    sinks:
      lake: {type: hdfs, channel: a, serializer: parquet, hdfs: {path: "file://DIR/lake/orders", rollInterval: 1, rollSize: 0, rollCount: 0}}
      appends: {type: iceberg, channel: b, warehouse: "file://DIR/appends", commitInterval: 1s}
      upserts: {type: iceberg, channel: c, warehouse: "file://DIR/upserts", commitInterval: 1s, mode: upsert}
`

// Only the sixth release both has Iceberg tables and makes second columns.
func TestSecondColumnsOfTheReleaseKeepTheirValuesUntilTheCommandMergesThem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForRelease(t, harness.SixthRelease, checkSecondColumns)
}

func checkSecondColumns(t *testing.T, from harness.Release) {
	d := from.Data(t, "second-columns")
	m := d.Standalone("")
	sinks := []string{"lake", "appends", "upserts"}
	produce := func(key, value string) {
		record := &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value)}
		harness.Must(t, m.C.NewClient().ProduceSync(t.Context(), record).FirstErr())
	}
	// await takes the rows of the appends. Of those with one id, the upserts have the last.
	await := func(rows ...string) {
		t.Helper()
		for _, sink := range sinks {
			want := rows
			if sink == "upserts" {
				want = lastOfEachID(rows)
			}
			awaitRows(t, filepath.Join(m.C.Dir, sink, "orders"), want)
		}
	}
	stored := []string{"id=1 amount=20 zip=10115", `id=2 amount_2=19.99 _unknown={"zip":"01067"}`}
	d.Written(nil, func([]string) {
		m.Start()
		m.C.Create("orders", 1, 1)
		harness.WriteFile(t, d.Path("shop.yaml"), strings.ReplaceAll(tablesAgent, "DIR", d.Dir))
		m.Do("deploy", d.Path("shop.yaml"))
		produce("1", `{"id":1,"amount":20,"zip":10115}`)
		await(stored[0])
		produce("2", `{"id":2,"amount":19.99,"zip":"01067"}`)
		await(stored...)
		m.Stop()
	})
	m.Start()
	produce("3", `{"id":3,"amount":5,"zip":80331}`)
	await(append(stored, "id=3 amount=5 zip=80331")...)

	for _, sink := range sinks {
		m.Do("table", "merge", "shop", sink, "amount_2")
		var merges []struct {
			State  string
			Values int
		}
		if m.Ask(&merges, "table", "merge", "shop", sink, "zip"); len(merges) != 1 || merges[0].State != "done" || merges[0].Values != 1 {
			t.Errorf("the merge of zip in %s reports %+v, want one value", sink, merges)
		}
	}
	merged := []string{"id=1 amount=20 zip=10115", "id=2 amount=19.99 zip=01067", "id=3 amount=5 zip=80331"}
	await(merged...)
	produce("2", `{"id":2,"amount":0.5,"zip":"A-1"}`)
	await(append(merged, "id=2 amount=0.5 zip=A-1")...)
}

func lastOfEachID(rows []string) []string {
	last := map[string]string{}
	for _, row := range rows {
		last[strings.Fields(row)[0]] = row
	}
	return slices.Collect(maps.Values(last))
}

// awaitRows waits until the lake or Iceberg table in dir has the rows, in any order.
func awaitRows(t *testing.T, dir string, want []string) {
	t.Helper()
	var got []string
	want = slices.Sorted(slices.Values(want))
	defer func() {
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q", dir, got)
		}
	}()
	harness.Until(t, fmt.Sprintf("%s has %q", dir, want), func() bool {
		rows, err := icebergtest.Rows(t, dir)
		if err != nil {
			rows = lakeRows(t, dir)
		}
		got = nil
		for _, row := range rows {
			var values []string
			for _, column := range []string{"id", "amount", "amount_2", "zip", "_unknown"} {
				if row[column] != "" {
					values = append(values, column+"="+row[column])
				}
			}
			got = append(got, strings.Join(values, " "))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func lakeRows(t *testing.T, dir string) (rows []icebergtest.Row) {
	names, _ := filepath.Glob(filepath.Join(dir, "*.parquet")) // the pattern is valid
	for _, name := range names {
		content, err := os.ReadFile(name)
		harness.Must(t, err)
		file := parquettest.Read(t, content)
		for i := range file.Rows {
			row := icebergtest.Row{}
			for name, column := range file.Columns {
				if column.Entries[i].Value != "" {
					row[name] = icebergtest.Text(column, i)
				}
			}
			rows = append(rows, row)
		}
	}
	return rows
}
