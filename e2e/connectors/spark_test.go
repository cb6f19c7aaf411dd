package connectors

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// typedColumn has two values, as JSON. The first times are before 1970.
type typedColumn struct {
	name, avro, spark string
	written           [2]string
	read              [2]string // where it differs
}

func logical(base, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name)
}

func decimalType(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

var typedColumns = []typedColumn{
	{name: "ok", avro: `"boolean"`, spark: "boolean", written: [2]string{`false`, `true`}},
	{name: "small", avro: `["null","int"]`, spark: "int", written: [2]string{`null`, `-2147483648`}},
	{name: "large", avro: `"long"`, spark: "bigint", written: [2]string{`-1`, `9223372036854775807`}},
	{name: "ratio", avro: `"float"`, spark: "float", written: [2]string{`-0.25`, `1.5`}},
	{name: "score", avro: `"double"`, spark: "double", written: [2]string{`-0.1`, `1234.5678`}},
	{name: "words", avro: `"string"`, spark: "string", written: [2]string{`""`, `"` + strings.Repeat("é", 200) + `"`}},
	{name: "blob", avro: `"bytes"`, spark: "binary", written: [2]string{`""`, `"AP8="`}},
	{name: "hash", avro: `{"type":"fixed","name":"Hash","size":3}`, spark: "binary", written: [2]string{`"AAAA"`, `"/wAB"`}},
	{name: "level", avro: `{"type":"enum","name":"Level","symbols":["LOW","HIGH"]}`, spark: "string", written: [2]string{`"LOW"`, `"HIGH"`}},
	{name: "uid", avro: logical("string", "uuid"), spark: "string", written: [2]string{`"00000000-0000-0000-0000-000000000000"`, `"f81d4fae-7dec-11d0-a765-00a0c91e6bf6"`}},
	{"born", logical("int", "date"), "date", [2]string{`"1900-01-01"`, `"2026-02-28"`}, [2]string{`"date 1900-01-01"`, `"date 2026-02-28"`}},
	{"opens", logical("int", "time-millis"), "string", [2]string{`"00:00:00"`, `"23:59:59.999"`}, [2]string{`"00:00:00.000000"`, `"23:59:59.999000"`}},
	{name: "closes", avro: logical("long", "time-micros"), spark: "string", written: [2]string{`"00:00:00.000001"`, `"12:30:00.123456"`}},
	{
		"ms", logical("long", "timestamp-millis"), "timestamp", [2]string{`"1969-12-31T23:59:59.999Z"`, `"2026-02-28T12:00:00.123+02:00"`},
		[2]string{`"timestamp 1969-12-31T23:59:59.999000Z"`, `"timestamp 2026-02-28T10:00:00.123000Z"`},
	},
	{
		"us", logical("long", "timestamp-micros"), "timestamp", [2]string{`"1969-12-31T23:59:59.999999Z"`, `"2026-02-28T12:00:00.123456Z"`},
		[2]string{`"timestamp 1969-12-31T23:59:59.999999Z"`, `"timestamp 2026-02-28T12:00:00.123456Z"`},
	},
	{name: "ns", avro: logical("long", "timestamp-nanos"), spark: "string", written: [2]string{`"1969-12-31T23:59:59.999999999Z"`, `"2026-02-28T12:00:00.123456789Z"`}},
	{
		"wall_ms", logical("long", "local-timestamp-millis"), "timestamp_ntz", [2]string{`"1969-12-31T23:59:59.999"`, `"2026-02-28T12:00:00.123"`},
		[2]string{`"timestamp 1969-12-31T23:59:59.999000"`, `"timestamp 2026-02-28T12:00:00.123000"`},
	},
	{
		"wall_us", logical("long", "local-timestamp-micros"), "timestamp_ntz", [2]string{`"1969-12-31T23:59:59.999999"`, `"2026-02-28T12:00:00.123456"`},
		[2]string{`"timestamp 1969-12-31T23:59:59.999999"`, `"timestamp 2026-02-28T12:00:00.123456"`},
	},
	{name: "wall_ns", avro: logical("long", "local-timestamp-nanos"), spark: "string", written: [2]string{`"1969-12-31T23:59:59.999999999"`, `"2026-02-28T12:00:00.123456789"`}},
	{name: "d9", avro: decimalType(9, 2), spark: "decimal(9,2)", written: [2]string{`-9999999.99`, `12.34`}},
	{name: "d18", avro: decimalType(18, 4), spark: "decimal(18,4)", written: [2]string{`-0.0001`, `99999999999999.9999`}},
	{name: "d38", avro: decimalType(38, 10), spark: "decimal(38,10)", written: [2]string{`-9999999999999999999999999999.9999999999`, `1.0000000001`}},
	{name: "grid", avro: `{"type":"array","items":["null",{"type":"array","items":["null","int"]}]}`, spark: "array<array<int>>", written: [2]string{`[]`, `[[1,null],null,[]]`}},
	{
		"owner", `["null",{"type":"record","name":"Person","fields":[{"name":"name","type":"string"},{"name":"seen","type":{"type":"array","items":` + logical("long", "timestamp-millis") + `}}]}]`,
		"struct<name:string,seen:array<timestamp>>",
		[2]string{`null`, `{"name":"ann","seen":["2026-02-28T12:00:00.123Z"]}`}, [2]string{`null`, `{"name":"ann","seen":["timestamp 2026-02-28T12:00:00.123000Z"]}`},
	},
	{
		"shifts", `{"type":"map","values":` + logical("long", "time-micros") + `}`, "map<string,string>",
		[2]string{`{}`, `{"early":"06:00:00"}`}, [2]string{`{}`, `{"early":"06:00:00.000000"}`},
	},
}

// Each row has a file of its own, so a filter finds it only if the file's bounds are right.
const strictLake = `version: 1
agents:
  a:
    sources:
      in: {type: taildir, channels: [disk], positionFile: DIR/positions.json, filegroups: {in: DIR/in}}
    channels: {disk: {type: file}}
    sinks:
      out:
        type: hdfs
        channel: disk
        hdfs: {path: "file://DIR/lake", rollInterval: 0, rollSize: 0, rollCount: 1}
        serializer: parquet
        serializer.lake: strict
        serializer.schemaFile: DIR/row.avsc
`

func TestSparkReadsEveryTypeOfAStrictLakeAlsoAsAnIcebergTable(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "spark")
	var schema, types, wantTypes []string
	var written, read [2][]string
	for _, c := range typedColumns {
		schema = append(schema, fmt.Sprintf(`{"name":%q,"type":%s}`, c.name, c.avro))
		types = append(types, fmt.Sprintf("typeof(%s) AS %[1]s", c.name))
		wantTypes = append(wantTypes, fmt.Sprintf("%q:%q", c.name, c.spark))
		for i := range written {
			written[i] = append(written[i], fmt.Sprintf("%q:%s", c.name, c.written[i]))
			read[i] = append(read[i], fmt.Sprintf("%q:%s", c.name, cmp.Or(c.read[i], c.written[i])))
		}
	}
	object := func(members []string) string { return "{" + strings.Join(members, ",") + "}" }
	dir := harness.WorkDir(t)
	harness.WriteFile(t, filepath.Join(dir, "row.avsc"), `{"type":"record","name":"Row","fields":[`+strings.Join(schema, ",")+"]}")
	harness.WriteFile(t, filepath.Join(dir, "in"), object(written[0])+"\n"+object(written[1])+"\n")
	harness.WriteFile(t, filepath.Join(dir, "a.yaml"), strings.ReplaceAll(strictLake, "DIR", dir))
	n := harness.Start(t, filepath.Join(dir, "stderr"),
		harness.Command(nil, "agent", "-n", "a", "-f", filepath.Join(dir, "a.yaml"), "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json"))
	n.MustBeReady()
	harness.Until(t, "both rows are delivered", func() bool { return harness.SumOfMetric(n, "sluice_ledger_events", `account="delivered"`) == 2 })
	n.Stop()

	spark := startSpark(t)
	spark.open(t, dir+"/lake")
	spark.query(t, "CREATE TABLE iceberg.shop.orders USING iceberg AS SELECT * FROM lake LIMIT 0")
	spark.query(t, "CALL iceberg.system.add_files('shop.orders', '`parquet`.`"+dir+"/lake`')")
	rows := []string{object(read[0]), object(read[1])}
	for _, table := range []string{"lake", "iceberg.shop.orders"} {
		spark.mustReturn(t, "SELECT DISTINCT "+strings.Join(types, ", ")+" FROM "+table, []string{object(wantTypes)})
		spark.mustReturn(t, "SELECT * FROM "+table, rows)
		for _, c := range typedColumns {
			for i, row := range rows {
				if filter := c.filter(i); filter != "" {
					spark.mustReturn(t, "SELECT * FROM "+table+" WHERE "+filter, []string{row})
				}
			}
		}
	}
}

// filter is a condition that only row i meets, or "" for a nested type.
func (c typedColumn) filter(i int) string {
	value := strings.Trim(cmp.Or(c.read[i], c.written[i]), `"`)
	switch {
	case value == "null":
		return c.name + " IS NULL"
	case strings.Contains(c.spark, "<"):
		return ""
	case c.spark == "binary":
		return fmt.Sprintf("%s = unbase64('%s')", c.name, value)
	}
	return fmt.Sprintf("%s = CAST('%s' AS %s)", c.name, value[strings.IndexByte(value, ' ')+1:], c.spark)
}
