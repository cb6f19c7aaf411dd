package connectors

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// The two files in testdata/warehouse have the form that most public repositories use. Only
// the brokers' addresses and the directory /opt/module are replaced.
func TestJavaPluginsWarehousePair(t *testing.T) {
	t.Parallel()
	flume := flumeWithPlugins(t)
	h := peers.StartHDFS(t)
	t.Run("with the jars", func(t *testing.T) { testWarehouse(t, h, javaEnv(flume)) })
	t.Run("with the mapping file and no Java", func(t *testing.T) {
		testWarehouse(t, h, []string{"PATH=" + t.TempDir(), "JAVA_HOME=", "FLUME_HOME="}, "file_to_kafka.conf.mapping", "kafka_to_hdfs.conf.mapping")
	})
}

func testWarehouse(t *testing.T, h *peers.HDFS, env []string, moreFiles ...string) {
	dir, broker := harness.WorkDir(t), harness.NewKafkaNode(t)
	harness.ExpectExit(t, 0, "", "topic", "create", "topic_log", "--partitions", "3", "--bootstrap-server", broker.Addr)
	local := strings.NewReplacer("hadoop102:9092,hadoop103:9092", broker.Addr, "/opt/module", dir)
	for _, name := range append(moreFiles, "file_to_kafka.conf", "kafka_to_hdfs.conf") {
		text, err := os.ReadFile(filepath.Join("..", "testdata", "warehouse", name))
		harness.Must(t, err)
		harness.WriteFile(t, filepath.Join(dir, name), local.Replace(string(text)))
	}
	logs := filepath.Join(dir, "applog", "log")
	harness.Must(t, os.MkdirAll(logs, 0o700))
	agent := func(conf string) *harness.Node {
		c := harness.Command(nil, "agent", "-n", "a1", "-f", filepath.Join(dir, conf), "--http", "127.0.0.1:0", "--ready-json")
		c.Env = slices.Concat(os.Environ(), []string{"HADOOP_CONF_DIR=" + h.ConfDir, "HOME=" + dir, "TZ=UTC"}, env)
		n := harness.Start(t, filepath.Join(dir, conf+".stderr"), c)
		n.MustBeReady()
		return n
	}
	consumer, collector := agent("kafka_to_hdfs.conf"), agent("file_to_kafka.conf")
	// As in Flume, a new group starts at the end of the topic.
	awaitStore(consumer, "the Kafka source has joined its group", func() bool {
		out, _, _ := harness.Call(t, "group", "describe", "flume", "--bootstrap-server", broker.Addr)
		return strings.Contains(out, "Stable")
	})

	days, total := writeAppLogs(t, logs)
	awaitStore(consumer, "the sink has taken every valid line", func() bool {
		return harness.SumOfMetric(consumer, "sluice_sink_events_delivered_total{") >= float64(total)
	})
	if got := harness.SumOfMetric(collector, "sluice_channel_put_total{", `result="success"`); got != float64(total) {
		t.Errorf("%v lines went to Kafka, want the %d valid ones", got, total)
	}
	collector.Stop()
	consumer.Stop()

	const root = "/origin_data/shop/log/topic_log/"
	for day, want := range days {
		if got := harness.SortedLines(string(h.Run(t, "dfs", "-text", root+day+"/log.*.gz"))); !slices.Equal(got, want) {
			t.Errorf("%s: Hadoop reads %d lines, want the %d valid ones of that day", day, len(got), len(want))
		}
	}
	h.Run(t, "dfs", "-rm", "-r", "-skipTrash", root)
}

// writeAppLogs writes JSON lines around a midnight, some of them cut short. It returns the
// valid ones by day, sorted, and their number.
func writeAppLogs(t *testing.T, dir string) (days map[string][]string, total int) {
	days = map[string][]string{}
	var text strings.Builder
	at := time.Date(2024, time.June, 14, 23, 30, 0, 0, time.UTC)
	for seq := range 5000 {
		at = at.Add(time.Second)
		line := fmt.Sprintf(`{"common":{"mid":"mid_%d","ch":"应用宝"},"page":{"page_id":"home"},"ts":%d}`, seq, at.UnixMilli())
		if seq%50 == 7 {
			line = line[:len(line)-1-seq%20]
		} else {
			day := at.Format(time.DateOnly)
			days[day] = append(days[day], line)
			total++
		}
		text.WriteString(line + "\n")
	}
	for _, lines := range days {
		slices.Sort(lines)
	}
	harness.WriteFile(t, filepath.Join(dir, "app.2024-06-14.log"), text.String())
	return days, total
}
