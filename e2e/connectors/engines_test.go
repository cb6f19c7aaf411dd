package connectors

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// engine is a session of Spark or DuckDB, which runs until the test ends.
type engine struct {
	name   string
	view   string // the statement that shows the lake in a directory as the view lake
	stderr string // a file
	in     io.Writer
	out    *bufio.Reader
	// plainJSON takes a struct of nulls for an absent object, as such a table has it.
	plainJSON bool
}

// sparkCommand runs e2e/peers/spark/Sql.java, with further Iceberg catalogs. It skips the test if Spark is not fetched.
func sparkCommand(t *testing.T, catalogs ...string) []string {
	jars, dir := peers.Home(t, "spark")+"/jars/*", t.TempDir()
	command := []string{"env", "SPARK_LOCAL_IP=127.0.0.1", "java", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.io.tmpdir=" + dir}
	for name := range strings.FieldsSeq("sun.nio.ch java.nio java.lang java.lang.invoke java.util sun.util.calendar") {
		command = append(command, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	return slices.Concat(command, []string{"-cp", jars, "../peers/spark/Sql.java", dir}, catalogs)
}

func startSpark(t *testing.T) *engine {
	return startEngine(t, "Spark", "CREATE OR REPLACE TEMPORARY VIEW lake USING parquet OPTIONS (path '%s', mergeSchema 'true')", sparkCommand(t))
}

func startDuckDB(t *testing.T) *engine {
	return startEngine(t, "DuckDB", "CREATE OR REPLACE VIEW lake AS FROM read_parquet('%s/**/*.parquet', union_by_name = true)",
		[]string{"env", "PYTHONPATH=" + peers.Home(t, "parquet-readers"), "python3", "../testdata/parquet/sql.py"})
}

func startEngine(t *testing.T, name, view string, command []string) *engine {
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	harness.Must(t, err)
	defer func() { _ = stderr.Close() }()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Stderr, cmd.SysProcAttr = stderr, harness.WithTheTest()
	in, err := cmd.StdinPipe()
	harness.Must(t, err)
	out, err := cmd.StdoutPipe()
	harness.Must(t, err)
	harness.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	return &engine{name: name, view: view, stderr: stderr.Name(), in: in, out: bufio.NewReader(out)}
}

// open shows the Parquet files below dir as the view lake.
func (e *engine) open(t *testing.T, dir string) {
	t.Helper()
	e.query(t, fmt.Sprintf(e.view, dir))
}

// query runs a statement of one line, and returns each row as canonical does.
func (e *engine) query(t *testing.T, sql string) []string {
	t.Helper()
	rows, err := e.try(t, sql)
	harness.Must(t, err)
	return rows
}

// try is query for a statement that may fail.
func (e *engine) try(t *testing.T, sql string) (rows []string, _ error) {
	t.Helper()
	_, _ = fmt.Fprintln(e.in, sql) // reading tells that the engine has ended
	for {
		line, err := e.out.ReadString('\n')
		switch {
		case err != nil:
			t.Fatalf("%s ended in %s:\n%s", e.name, sql, harness.LastLines(e.stderr, 25))
		case line == "\n":
			return rows, nil
		case line[0] == '!':
			_, _ = e.out.ReadString('\n')
			return nil, fmt.Errorf("%s: %s: %.2000s", e.name, sql, line[1:])
		}
		rows = append(rows, e.canonical(t, line))
	}
}

// mustReturn fails unless a query returns the rows want, in any order.
func (e *engine) mustReturn(t *testing.T, sql string, want []string) {
	t.Helper()
	surplus := map[string]int{}
	got := e.query(t, sql)
	for _, row := range got {
		surplus[row]++
	}
	for _, row := range want {
		surplus[e.canonical(t, row)]--
	}
	var wrong, missing []string
	for row, n := range surplus {
		if n > 0 {
			wrong = append(wrong, row)
		} else if n < 0 {
			missing = append(missing, row)
		}
	}
	if len(wrong)+len(missing) > 0 {
		t.Errorf("%s: %s: got %d rows, want %d\n%d are wrong or repeated:\n%.3000s\n%d are missing:\n%.3000s", e.name, sql, len(got), len(want),
			len(wrong), strings.Join(wrong, "\n"), len(missing), strings.Join(missing, "\n"))
	}
}

// canonical sorts the members of JSON and leaves out the null ones, as Spark does. Numbers keep their digits.
func (e *engine) canonical(t *testing.T, text string) string {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var value any
	if err := d.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	e.dropNulls(value)
	return jsonOf(value)
}

func (e *engine) dropNulls(value any) {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, member any) bool {
			e.dropNulls(member)
			object, isObject := member.(map[string]any)
			return member == nil || e.plainJSON && isObject && len(object) == 0
		})
	case []any:
		for _, item := range v {
			e.dropNulls(item)
		}
	}
}

func jsonOf(value any) string {
	text, _ := json.Marshal(value) // the tests' values are all valid
	return string(text)
}
