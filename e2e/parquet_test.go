package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/peers"
	"github.com/sluicehq/sluice/e2e/tier"
)

// parquetConf writes each line twice: to a few large zstd files, and to many snappy
// files with several row groups.
const parquetConf = `a.sources = r
a.channels = zstd snappy
a.sinks = zstd snappy
a.sources.r.type = TAILDIR
a.sources.r.filegroups = f
a.sources.r.filegroups.f = DIR/in.json
a.sources.r.positionFile = DIR/position.json
a.sources.r.channels = zstd snappy
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = regex_extractor
a.sources.r.interceptors.i.regex = ^."part": (.)
a.sources.r.interceptors.i.serializers = s
a.sources.r.interceptors.i.serializers.s.name = part
a.sinks.zstd.hdfs.rollCount = 0
a.sinks.snappy.hdfs.rollCount = 700
a.sinks.snappy.serializer.rowGroupBytes = 65536
`

const parquetSinkConf = `a.channels.CODEC.type = file
a.sinks.CODEC.type = hdfs
a.sinks.CODEC.channel = CODEC
a.sinks.CODEC.hdfs.path = file://DIR/CODEC/part=%{part}
a.sinks.CODEC.hdfs.rollSize = 0
a.sinks.CODEC.hdfs.rollInterval = 0
a.sinks.CODEC.serializer = parquet
a.sinks.CODEC.serializer.schemaFile = testdata/parquet/all.avsc
a.sinks.CODEC.serializer.compression = CODEC
`

func TestDuckDBAndPyarrowReadEveryParquetRowOnceAfterKills(t *testing.T) {
	tier.Full(t)
	const rows, kills = 30_000, 10
	readers, dir, rnd := peers.Home(t, "parquet-readers"), workDir(t), choices(t, 0)
	python := func(args ...string) []byte {
		c := exec.Command("python3", append([]string{"testdata/parquet/rows.py"}, args...)...)
		var stderr bytes.Buffer
		c.Env, c.Stderr = append(os.Environ(), "PYTHONPATH="+readers), &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("rows.py %s: %v\n%s", args, err, &stderr)
		}
		return out
	}
	conf := parquetConf + strings.ReplaceAll(parquetSinkConf, "CODEC", "zstd") + strings.ReplaceAll(parquetSinkConf, "CODEC", "snappy")
	if err := os.WriteFile(filepath.Join(dir, "a.conf"), []byte(strings.ReplaceAll(conf, "DIR/", dir+"/")), 0o600); err != nil {
		t.Fatal(err)
	}
	in, err := os.Create(filepath.Join(dir, "in.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = in.Close() }()
	run := func(lines [][]byte) *node {
		if _, err := in.Write(bytes.Join(lines, nil)); err != nil {
			t.Fatal(err)
		}
		n := start(t, filepath.Join(dir, "stderr"), command(nil, "agent", "-n", "a", "-f", filepath.Join(dir, "a.conf"),
			"--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json"))
		n.mustBeReady()
		return n
	}
	for lines := range slices.Chunk(slices.Collect(bytes.Lines(python("print", strconv.Itoa(rows)))), rows/kills) {
		n := run(lines)
		time.Sleep(time.Duration(rnd.IntN(400)) * time.Millisecond)
		n.kill()
	}
	// The dead letter is the last event of both sinks.
	n := run([][]byte{[]byte(`{"part": 0, "id": "x"}` + "\n")})
	dead := regexp.MustCompile(`(?m)^sluice_ledger_events\{account="dead[^}]*\} (\d+)`)
	until(t, "both sinks have refused the last line", func() bool {
		sum := 0
		for _, m := range dead.FindAllStringSubmatch(n.get("/metrics"), -1) {
			count, _ := strconv.Atoi(m[1])
			sum += count
		}
		return sum == 2
	})
	n.stop()
	if n.said("recovered in-use file") == 0 {
		t.Error("no file was finished after a kill")
	}
	for _, codec := range []string{"zstd", "snappy"} {
		t.Logf("%s", python("check", fmt.Sprint(rows), filepath.Join(dir, codec)))
		hidden, _ := filepath.Glob(filepath.Join(dir, codec, "*", ".*"))
		for _, name := range hidden {
			if info, err := os.Stat(name); err != nil || info.Size() > 0 {
				t.Errorf("%s is left over", name)
			}
		}
	}
}
