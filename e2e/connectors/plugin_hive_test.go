package connectors

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hiveExample is the example of Flume's user guide, which has no source.
const hiveExample = `
a1.channels = c1
a1.channels.c1.type = memory
a1.sinks = k1
a1.sinks.k1.type = hive
a1.sinks.k1.channel = c1
a1.sinks.k1.hive.metastore = thrift://127.0.0.1:9083
a1.sinks.k1.hive.database = logsdb
a1.sinks.k1.hive.table = weblogs
a1.sinks.k1.hive.partition = asia,%{country},%Y-%m-%d-%H-%M
a1.sinks.k1.useLocalTimeStamp = false
a1.sinks.k1.round = true
a1.sinks.k1.roundValue = 10
a1.sinks.k1.roundUnit = minute
a1.sinks.k1.serializer = DELIMITED
a1.sinks.k1.serializer.delimiter = "\t"
a1.sinks.k1.serializer.serdeSeparator = '\t'
a1.sinks.k1.serializer.fieldnames =id,,msg
`

// hiveSource takes the headers from COUNTRY@MILLISECONDS in each line.
const hiveSource = `
a1.sources = r1
a1.sources.r1.type = TAILDIR
a1.sources.r1.channels = c1
a1.sources.r1.filegroups = f1
a1.sources.r1.filegroups.f1 = @DIR@/log
a1.sources.r1.positionFile = @DIR@/positions.json
a1.sources.r1.interceptors = i1
a1.sources.r1.interceptors.i1.type = regex_extractor
a1.sources.r1.interceptors.i1.regex = ([a-z]+)@([0-9]+)
a1.sources.r1.interceptors.i1.serializers = s1 s2
a1.sources.r1.interceptors.i1.serializers.s1.name = country
a1.sources.r1.interceptors.i1.serializers.s2.name = timestamp
`

const hiveTable = `create table weblogs ( id int , msg string )
	partitioned by (continent string, country string, time string)
	clustered by (id) into 5 buckets
	stored as orc tblproperties ('transactional'='true')`

func TestJavaPluginsHiveSink(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	hive := peers.Start(t, "hive")

	t.Run("JSON into local files, with bad events and a kill", func(t *testing.T) {
		common, _, _ := strings.Cut(hiveExample, "DELIMITED")
		a := newHiveAgent(t, hive, "file://"+t.TempDir(), "jsondb", common+"JSON\na1.sinks.k1.batchSize = 70", `{"msg":"%[2]s","id":%[1]d}`)
		a.start()
		bad := []string{"no JSON india@1339502074000", `{"id":"日志","msg":"india@1339502074000"}`}
		for _, line := range bad {
			a.send(150)
			a.appendToLog([]byte(line + "\n"))
		}
		a.send(30)
		a.awaitDelivered(330)
		a.node.Kill()
		a.mustHaveRows(0)
		a.mustHaveDeadLetters(bad)
	})

	t.Run("DELIMITED into HDFS, with an outage and a kill", func(t *testing.T) {
		const channelCapacity = 100
		a := newHiveAgent(t, hive, peers.StartHDFS(t).URL, "logsdb", hiveExample, "%d\tskipped\t%s")
		a.start()
		a.send(300)
		a.awaitDelivered(300)
		a.node.UntilReady()
		a.mustHaveRows(0) // while the sink's files are open

		hive.Kill(t, "metastore")
		a.send(300)
		a.mustReportOutage(300)
		hive.Restart(t, "metastore")
		a.awaitDelivered(600)
		a.node.UntilReady()
		a.mustHaveRows(0)

		a.send(3000)
		a.awaitDelivered(900)
		a.node.Kill()
		a.start()
		awaitStore(a.node, "Hive has every row", func() bool {
			return a.delivered() > 0 && len(slices.Compact(a.rows())) >= len(a.want)
		})
		a.node.UntilReady()
		a.node.Stop()
		a.mustHaveRows(3 * channelCapacity)
	})
}

// hiveAgent tails a file into the table weblogs of a database of its own.
type hiveAgent struct {
	t             *testing.T
	hive          *peers.Peer
	node          *harness.Node
	dir, database string
	lineFormat    string   // of an id and a message
	want          []string // the rows of the lines so far, as Hive prints them
}

func newHiveAgent(t *testing.T, hive *peers.Peer, warehouse, database, sink, lineFormat string) *hiveAgent {
	t.Helper()
	a := &hiveAgent{t: t, hive: hive, dir: harness.WorkDir(t), database: database, lineFormat: lineFormat}
	a.query(fmt.Sprintf("create database %[1]s location '%[2]s/%[1]s'; use %[1]s; %[3]s", database, warehouse, hiveTable))
	local := strings.NewReplacer("thrift://127.0.0.1:9083", hive.Values["metastore"], "logsdb", database, "@DIR@", a.dir)
	harness.WriteFile(t, filepath.Join(a.dir, "flume.conf"), local.Replace(sink+hiveSource))
	return a
}

func (a *hiveAgent) start() {
	a.t.Helper()
	c := harness.Command(nil, "agent", "-n", "a1", "-c", a.hive.Values["conf"], "-f", "flume.conf", "--data", "store", "--http", "127.0.0.1:0", "--ready-json")
	c.Dir = a.dir
	c.Env = append(os.Environ(), "FLUME_HOME="+peers.Home(a.t, "flume"), "HIVE_HOME="+a.hive.Home, "JAVA_HOME="+a.hive.Values["java"],
		"JAVA_OPTS=-Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1", "TZ=UTC")
	a.node = harness.Start(a.t, filepath.Join(a.dir, "stderr"), c)
	a.node.MustBeReady()
}

// send appends lines, which take turns among three partitions. The first is the guide's.
func (a *hiveAgent) send(count int) {
	a.t.Helper()
	partitions := []struct{ headers, columns string }{
		{"india@1339502074000", "india\t2012-06-12-11-50"},
		{"india@1339502400000", "india\t2012-06-12-12-00"},
		{"japan@1339502399999", "japan\t2012-06-12-11-50"},
	}
	var lines []byte
	for range count {
		id := len(a.want)
		partition := partitions[id%len(partitions)]
		message := "Grüße 日志 " + partition.headers
		lines = fmt.Appendf(lines, a.lineFormat+"\n", id, message)
		a.want = append(a.want, fmt.Sprintf("%d\t%s\tasia\t%s", id, message, partition.columns))
	}
	a.appendToLog(lines)
}

func (a *hiveAgent) appendToLog(lines []byte) {
	a.t.Helper()
	log, err := os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Must(a.t, err)
	_, err = log.Write(lines)
	harness.Must(a.t, errors.Join(err, log.Close()))
}

func (a *hiveAgent) delivered() int {
	return int(harness.SumOfMetric(a.node, "sluice_sink_events_delivered_total{"))
}

func (a *hiveAgent) awaitDelivered(count int) {
	a.t.Helper()
	awaitStore(a.node, fmt.Sprint(count, " events are delivered"), func() bool { return a.delivered() >= count })
}

// mustReportOutage wants the node to report the sink's failure, and to go on doing so between its retries.
func (a *hiveAgent) mustReportOutage(delivered int) {
	a.t.Helper()
	reported := func() bool {
		answer := a.node.Get("/readyz?verbose")
		return strings.HasPrefix(answer, "503") && strings.Contains(answer, "HiveSink")
	}
	began := time.Now()
	awaitStore(a.node, "the outage is reported", reported)
	a.t.Logf("after %v: %s", time.Since(began).Round(time.Second), a.node.Get("/readyz?verbose"))
	for end := time.Now().Add(15 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if !reported() || a.delivered() != delivered {
			a.t.Fatalf("without a metastore: %d delivered, want %d; readyz: %s", a.delivered(), delivered, a.node.Get("/readyz?verbose"))
		}
	}
}

func (a *hiveAgent) mustHaveDeadLetters(bodies []string) {
	a.t.Helper()
	text, err := os.ReadFile(filepath.Join(a.dir, "store", "dead-letters", "a1", "k1.jsonl"))
	harness.Must(a.t, err)
	letters := slices.Collect(strings.Lines(string(text)))
	same := func(letter, body string) bool {
		return strings.Contains(letter, base64.StdEncoding.EncodeToString([]byte(body))) && strings.Contains(letter, `"country":"india"`)
	}
	if !slices.EqualFunc(letters, bodies, same) {
		a.t.Errorf("the dead letters are\n%swant %q, with their headers", text, bodies)
	}
}

func (a *hiveAgent) query(statements string) string {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 3*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, a.hive.Values["hive"], "-S", "-e", statements)
	cmd.Dir, cmd.Stderr = a.dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		a.t.Fatalf("hive -e %q: %v\n%s", statements, err, &stderr)
	}
	return string(out)
}

func (a *hiveAgent) rows() []string {
	a.t.Helper()
	return harness.SortedLines(a.query("select * from " + a.database + ".weblogs"))
}

func (a *hiveAgent) mustHaveRows(repeatsMax int) {
	a.t.Helper()
	rows := a.rows()
	distinct := slices.Compact(slices.Clone(rows))
	if want := slices.Sorted(slices.Values(a.want)); !slices.Equal(distinct, want) {
		a.t.Fatalf("Hive reads %d distinct rows, such as %q; want %d, such as %q", len(distinct), distinct[:min(len(distinct), 3)], len(want), want[:3])
	}
	repeats := len(rows) - len(distinct)
	a.t.Logf("Hive reads all %d rows, and %d repeats", len(distinct), repeats)
	if repeats > repeatsMax {
		a.t.Errorf("want at most %d repeats", repeatsMax)
	}
}
