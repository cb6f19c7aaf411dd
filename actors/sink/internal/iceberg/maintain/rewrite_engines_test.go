package maintain_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/tabletest"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// engine answers each line with a line for each row, and then an empty one.
type engine struct {
	in  io.Writer
	out *bufio.Scanner
}

func startEngine(t *testing.T, command ...string) *engine {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return &engine{in, bufio.NewScanner(out)}
}

func startSpark(t *testing.T, warehouse string) *engine {
	jars, dir := peers.Home(t, "spark")+"/jars/*", t.TempDir()
	command := []string{"env", "SPARK_LOCAL_IP=127.0.0.1", "java", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + dir}
	for name := range strings.FieldsSeq("sun.nio.ch java.nio java.lang java.lang.invoke java.util sun.util.calendar") {
		command = append(command, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	return startEngine(t, append(command, "-cp", jars, "../../../../../e2e/peers/spark/Sql.java", dir, "c="+warehouse)...)
}

// ask returns the rows, sorted.
func (e *engine) ask(t *testing.T, query string) (rows []string) {
	t.Helper()
	_, _ = fmt.Fprintln(e.in, strings.ReplaceAll(query, "\n", " ")) // an engine that has ended gives no answer either
	for e.out.Scan() {
		switch line := e.out.Text(); {
		case line == "":
			slices.Sort(rows)
			return rows
		case line[0] == '!':
			t.Errorf("%s: %.600s", query, line)
		default:
			rows = append(rows, line)
		}
	}
	t.Fatalf("%s: the engine has ended", query)
	return nil
}

func (e *engine) ids(t *testing.T, query string) (ids []int64) {
	t.Helper()
	for _, line := range e.ask(t, query) {
		var row struct{ ID int64 }
		if err := json.NewDecoder(strings.NewReader(strings.ReplaceAll(line, " NaN", " null"))).Decode(&row); err != nil {
			t.Fatalf("%s: %v in %s", query, err, line)
		}
		ids = append(ids, row.ID)
	}
	slices.Sort(ids)
	return ids
}

const (
	sparkColumns = `(id bigint, b boolean, i int, f float, d double, nan double, small decimal(5,2), large decimal(30,4), day date,
		ts timestamp, local timestamp_ntz, s string, bin binary, st struct<x: int, y: string>, l array<struct<a: int>>, m map<string, array<int>>)
		USING iceberg`
	// Of the ids, it takes a range.
	sparkRows = `SELECT id, id %% 2 = 0, if(id %% 5 = 0, null, id - 20), id / 4 - 5, -id / 2, if(id = 7, double('NaN'), id), id * 1.25 - 20, -id * 1e20,
		date_add(date '1969-12-20', int(id)), timestamp_seconds(id * 7200 - 86400), cast(timestamp_seconds(id - 20) AS timestamp_ntz),
		concat(repeat('é', 20), id + 100, repeat('x', 300)), cast(concat(repeat('z', 20), id) AS binary),
		if(id %% 3 = 0, null, struct(int(id), 'y')), if(id %% 4 = 0, array(), array(struct(int(id)), null)), map('k', array(1, null), 'n', null)
		FROM range(%d, %d)`
	mergeOnRead = `'write.delete.mode'='merge-on-read'`
)

// sparkHistories are statements on the table T. A number inserts 8 rows.
var sparkHistories = map[string][]string{
	"encodings": {
		"CREATE TABLE T " + sparkColumns + " PARTITIONED BY (days(ts)) TBLPROPERTIES (" + mergeOnRead + ")", "0",
		"ALTER TABLE T SET TBLPROPERTIES ('write.parquet.compression-codec'='gzip')", "8",
		"ALTER TABLE T SET TBLPROPERTIES ('write.parquet.compression-codec'='snappy', 'write.parquet.page-version'='v2')", "16", "24",
		"ALTER TABLE T SET TBLPROPERTIES ('read.parquet.vectorization.enabled'='false')", // which cannot read those pages
		"DELETE FROM T WHERE id % 6 = 1 AND id > 7",
	},
	"upgraded": {
		"CREATE TABLE T " + sparkColumns + " PARTITIONED BY (b, st.y, truncate(1000, id)) TBLPROPERTIES ('format-version'='1')", "0", "8",
		"ALTER TABLE T SET TBLPROPERTIES ('format-version'='2', " + mergeOnRead + ")", "16", "24",
		"DELETE FROM T WHERE id % 6 = 1 AND id > 7",
	},
	"dropped": {
		"CREATE TABLE T " + sparkColumns + " PARTITIONED BY (truncate(2, bin)) TBLPROPERTIES (" + mergeOnRead + ")", "0", "8", "16", "24",
		"DELETE FROM T WHERE id % 6 = 1 AND id > 7",
		"ALTER TABLE T DROP PARTITION FIELD truncate(2, bin)", "ALTER TABLE T DROP COLUMN bin",
	},
	"evolved": {
		"CREATE TABLE T " + sparkColumns + " TBLPROPERTIES (" + mergeOnRead + ")",
		"ALTER TABLE T ADD PARTITION FIELD bucket(2, i) AS `größe 1`", "0", "8",
		"ALTER TABLE T DROP PARTITION FIELD `größe 1`", "16", "24",
		"DELETE FROM T WHERE id % 6 = 1 AND id > 7",
		"ALTER TABLE T ALTER i TYPE bigint", "ALTER TABLE T ALTER f TYPE double", "ALTER TABLE T ALTER small TYPE decimal(22,2)",
		"ALTER TABLE T ADD COLUMNS (added string, st.z int, l.element.b int)", "ALTER TABLE T DROP COLUMNS (st.y, l.element.a)",
	},
}

// engineFilters mean the same in all three engines. Each needs the bounds of a column.
var engineFilters = []string{
	"b = true", "i < -15", "i IS NULL", "f = -0.5", "d >= 0.0", "d <= -15.0", "small < -18.00", "small >= 17.50", "large > -1.0000",
	"day < '1969-12-22'", "ts < '1969-12-31T03:00:00+00:00'", "ts >= '1970-01-02T12:00:00+00:00'", "local <= '1969-12-31T23:59:41'",
	"s > '" + strings.Repeat("é", 20) + "129'", "s < '" + strings.Repeat("é", 20) + "102'", "st.x = 29", "st.x IS NULL",
}

func TestEnginesReadWhatSparkWroteAfterARewrite(t *testing.T) {
	tier.Slow(t)
	warehouse := t.TempDir()
	duckdb, pyiceberg := startEngine(t, peers.IcebergReader(t, "duckdb")...), startEngine(t, peers.IcebergReader(t, "pyiceberg")...)
	spark := startSpark(t, warehouse)
	for name, history := range sparkHistories {
		t.Run(name, func(t *testing.T) {
			table, dir := "c.db."+name, warehouse+"/db/"+name
			for _, statement := range history {
				var first int
				if _, err := fmt.Sscan(statement, &first); err == nil {
					statement = "INSERT INTO T " + fmt.Sprintf(sparkRows, first, first+8)
				}
				spark.ask(t, strings.Replace(statement, " T ", " "+table+" ", 1))
			}
			spark.ask(t, "CREATE TABLE "+name+" USING parquet AS SELECT * FROM "+table)
			c := compacting(t, tabletest.Open(t, warehouse+"/db", name))
			before, _ := c.Live()
			c.settle()
			if after, _ := c.Live(); len(after) >= len(before) || c.log.Len() > 0 {
				t.Errorf("%d files have become %d; the log has: %s", len(before), len(after), &c.log)
			}
			c.Delete(12, 20)
			from := " FROM " + name + " WHERE id NOT IN (12, 20)"
			if got, want := spark.ask(t, "SELECT * FROM "+table), spark.ask(t, "SELECT *"+from); !slices.Equal(got, want) || len(want) != 26 {
				t.Errorf("Spark reads\n%s\nand had\n%s", got, want)
			}
			for _, filter := range engineFilters {
				want := spark.ids(t, "SELECT id"+from+" AND "+filter)
				found := map[string][]int64{
					"Spark":     spark.ids(t, "SELECT id FROM "+table+" WHERE "+filter),
					"pyiceberg": pyiceberg.ids(t, dir+" "+filter),
				}
				if name != "dropped" { // on which DuckDB fails as soon as Spark has written it
					found["DuckDB"] = duckdb.ids(t, "SELECT id FROM iceberg_scan('"+dir+"') WHERE "+filter)
				}
				for engine, got := range found {
					if !slices.Equal(got, want) || len(want) == 0 {
						t.Errorf("%s finds %v for %s, want %v", engine, got, filter, want)
					}
				}
			}
			if got := spark.ids(t, "SELECT id FROM "+table+" WHERE isnan(nan)"); !slices.Equal(got, []int64{7}) {
				t.Errorf("Spark finds NaN in %v", got)
			}
			spark.ask(t, "CALL c.system.rewrite_data_files('db."+name+"', options => map('rewrite-all', 'true'))")
			if got, want := spark.ids(t, "SELECT id FROM "+table), spark.ids(t, "SELECT id"+from); !slices.Equal(got, want) {
				t.Errorf("after Spark's own rewrite it reads %v, want %v", got, want)
			}
		})
	}
}
