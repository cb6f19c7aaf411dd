package connectors

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// parquetConf writes each line twice: to a few large zstd files, and to many snappy
// files with several row groups.
const parquetConf = `a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = regex_extractor
a.sources.r.interceptors.i.regex = ^."part": (.)
a.sources.r.interceptors.i.serializers = s
a.sources.r.interceptors.i.serializers.s.name = part
a.sinks.zstd.hdfs.rollCount = 0
a.sinks.snappy.hdfs.rollCount = 700
a.sinks.snappy.serializer.rowGroupBytes = 65536
`

// parquetSinkConf has the layout of earlier releases, in which every time keeps its type. Spark reads the strict one.
const parquetSinkConf = `a.channels.CODEC.type = file
a.sinks.CODEC.type = hdfs
a.sinks.CODEC.channel = CODEC
a.sinks.CODEC.hdfs.path = STORE/CODEC/part=%{part}
a.sinks.CODEC.hdfs.rollSize = 0
a.sinks.CODEC.hdfs.rollInterval = 0
a.sinks.CODEC.serializer = parquet
a.sinks.CODEC.serializer.schemaFile = ../testdata/parquet/all.avsc
a.sinks.CODEC.serializer.compression = CODEC
a.sinks.CODEC.serializer.lake = existing
`

func TestDuckDBPyarrowAndJavaReadEveryParquetRowOnceAfterKills(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "parquet-readers")
	peers.Home(t, "parquet-java")
	t.Run("local", func(t *testing.T) {
		dir := harness.WorkDir(t)
		testParquet(t, dir, "file://"+dir+"/out", nil, func(string) {})
	})
	t.Run("hdfs", func(t *testing.T) {
		h, dir := peers.StartHDFS(t), harness.WorkDir(t)
		url := h.URL + "/" + filepath.Base(dir)
		testParquet(t, dir, url, []string{"HADOOP_CONF_DIR=" + h.ConfDir, "HADOOP_USER_NAME=hdfs"}, func(to string) { h.Run(t, "dfs", "-get", url, to) })
	})
	t.Run("s3", func(t *testing.T) {
		s, dir := peers.StartS3(t), harness.WorkDir(t)
		prefix := filepath.Base(dir)
		testParquet(t, dir, s.URL(prefix), s.Env(), func(to string) { s.Rclone(t, "copy", s.Remote(prefix), to) })
	})
}

// testParquet writes to store, which download copies to the local disk.
func testParquet(t *testing.T, dir, store string, env []string, download func(to string)) {
	const rows, kills = 20_000, 8
	readers := peers.Home(t, "parquet-readers")
	python := func(args ...string) []byte {
		c := exec.Command("python3", append([]string{"../testdata/parquet/rows.py"}, args...)...)
		var stderr bytes.Buffer
		c.Env, c.Stderr = append(os.Environ(), "PYTHONPATH="+readers), &stderr
		out, err := c.Output()
		if err != nil {
			t.Fatalf("rows.py %s: %v\n%s", args, err, &stderr)
		}
		return out
	}
	conf := parquetConf + strings.ReplaceAll(parquetSinkConf, "CODEC", "zstd") + strings.ReplaceAll(parquetSinkConf, "CODEC", "snappy")
	lines := slices.Collect(bytes.Lines(python("print", strconv.Itoa(rows))))
	lines = slices.Insert(lines, 100, []byte(`{"part": 0, "id": "a dead letter"}`+"\n"))
	sinks := []string{"zstd", "snappy"}
	tailWithKills(t, dir, strings.ReplaceAll(conf, "STORE", store), sinks, lines, kills, env...)
	download(filepath.Join(dir, "out"))
	for _, sink := range sinks {
		mustHaveNoRowFiles(t, filepath.Join(dir, "out", sink))
		t.Logf("%s", python("check", strconv.Itoa(rows), filepath.Join(dir, "out", sink)))

		var stderr bytes.Buffer
		java := exec.Command("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", peers.Home(t, "parquet-java")+"/jars/*",
			"../testdata/parquet/JavaRows.java", filepath.Join(dir, "out", sink))
		java.Stderr = &stderr
		out, err := java.Output()
		printed := filepath.Join(dir, sink+".jsonl")
		if err = errors.Join(err, os.WriteFile(printed, out, 0o600)); err != nil {
			t.Fatalf("parquet-java: %v\n%s", err, &stderr)
		}
		python("java", strconv.Itoa(rows), printed)
	}
}
