package main_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const (
	head       = "a1.sources = r1\na1.channels = c1\na1.sinks = k1\na1.sources.r1.channels = c1\na1.sinks.k1.channel = c1\n"
	seq        = "a1.sources.r1.type = seq\n"
	memory     = "a1.channels.c1.type = memory\n"
	null       = "a1.sinks.k1.type = null\n"
	kafkaHosts = "kafka.bootstrap.servers = HOST:PORT"
)

// remotes have one component each whose target, on line 9, is HOST:PORT.
var remotes = map[string]string{
	"avro sink":          seq + memory + lines("sinks.k1", "type = avro", "hostname = HOST", "port = PORT"),
	"thrift sink":        seq + memory + lines("sinks.k1", "type = thrift", "hostname = HOST", "port = PORT"),
	"http sink":          seq + memory + lines("sinks.k1", "type = http", "endpoint = https://user:s3cret@HOST:PORT/"),
	"elasticsearch sink": seq + memory + lines("sinks.k1", "type = elasticsearch", "hostNames = HOST:PORT", "username = u", "password = s3cret"),
	"hdfs sink":          seq + memory + lines("sinks.k1", "type = hdfs", "hdfs.path = hdfs://HOST:PORT/events"),
	"webhdfs sink":       seq + memory + lines("sinks.k1", "type = hdfs", "hdfs.path = webhdfs://HOST:PORT/events"),
	"kafka sink":         seq + memory + lines("sinks.k1", "type = org.apache.flume.sink.kafka.KafkaSink", kafkaHosts, "kafka.topic = t"),
	"kafka source":       null + memory + lines("sources.r1", "type = org.apache.flume.source.kafka.KafkaSource", kafkaHosts, "kafka.topics = t", "batchSize = 10"),
	"kafka channel":      null + seq + lines("channels.c1", "type = org.apache.flume.channel.kafka.KafkaChannel", kafkaHosts, "kafka.topic = t"),
}

func lines(component string, properties ...string) (text string) {
	for _, p := range properties {
		text += "a1." + component + "." + p + "\n"
	}
	return text
}

// run validates an agent whose targets are at address. A timeout of 0 is without --connect.
func run(t *testing.T, form, conf, address string, timeout time.Duration) (out string, code int) {
	t.Helper()
	host, port, _ := net.SplitHostPort(address)
	path := filepath.Join(t.TempDir(), "flume.conf")
	if err := os.WriteFile(path, []byte(head+strings.NewReplacer("HOST", host, "PORT", port).Replace(conf)), 0o600); err != nil {
		t.Fatal(err)
	}
	var w strings.Builder
	err := validate.Files(t.Context(), &w, form, deploy.Definition{}, &validate.Flags{Connect: timeout > 0, ConnectTimeout: timeout}, []string{path})
	if strings.Contains(w.String(), "s3cret") {
		t.Errorf("the output shows a password:\n%s", &w)
	}
	return w.String(), failure.ExitCode(err)
}

// silent is a server that never answers. connected reports whether anybody came before the call.
func silent(t *testing.T) (address string, connected func() bool) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String(), func() bool {
		own, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = own.Close() }()
		first, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = first.Close() }()
		return first.RemoteAddr().String() != own.LocalAddr().String()
	}
}

// withoutHadoop hides the machine's own Hadoop configuration.
func withoutHadoop(t *testing.T) {
	t.Setenv("HADOOP_CONF_DIR", "")
	t.Setenv("HADOOP_HOME", "")
}

func TestOnlyConnectOpensAConnection(t *testing.T) {
	tier.Slow(t)
	withoutHadoop(t)
	for name, conf := range remotes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, connected := silent(t)
			if out, code := run(t, "json", conf, address, 0); code != 0 || connected() || strings.Contains(out, "targets") {
				t.Fatalf("plain validate connected, or failed with %d:\n%s", code, out)
			}
			out, code := run(t, "table", conf, address, 500*time.Millisecond)
			if code != cli.ExitUnreachable || !connected() {
				t.Errorf("validate --connect: exit code %d, want 69 after a connection", code)
			}
			for _, want := range []string{"error[SL0350]", "flume.conf:9:", "no answer within 500ms", "check ", "FAILED " + strings.Fields(name)[1] + " a1."} {
				if !strings.Contains(out, want) {
					t.Errorf("the output lacks %q:\n%s", want, out)
				}
			}
		})
	}
}

func TestOnlyConnectOpensAConnectionToS3(t *testing.T) {
	tier.Medium(t)
	address, connected := silent(t)
	withoutHadoop(t)
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://"+address)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	conf := seq + memory + lines("sinks.k1", "type = hdfs", "hdfs.path = s3a://key:s3cret@bucket/events")
	if out, code := run(t, "table", conf, address, 0); code != 0 || connected() {
		t.Fatalf("plain validate connected, or failed with %d:\n%s", code, out)
	}
	if out, code := run(t, "table", conf, address, 500*time.Millisecond); code != cli.ExitUnreachable || !connected() {
		t.Errorf("validate --connect: exit code %d, want 69 after a connection:\n%s", code, out)
	}
}

func TestConnectTriesTargetsConcurrently(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() { // hangs up on the first sink only once the second has come
		for range 2 {
			if conn, err := l.Accept(); err == nil {
				defer func() { _ = conn.Close() }()
			}
		}
	}()
	second := "a1.sinks = k1 k2\n" + lines("sinks.k2", "type = avro", "hostname = HOST", "port = PORT", "channel = c1")
	out, _ := run(t, "table", remotes["avro sink"]+second, l.Addr().String(), 10*time.Second)
	if strings.Count(out, "FAILED") != 2 || strings.Contains(out, "no answer within") {
		t.Errorf("want two targets that failed before their timeout:\n%s", out)
	}
}

func TestConnectChecksKafkaWithoutChangingIt(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.BrokerConfigs(map[string]string{"auto.create.topics.enable": "false"}))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	address := cluster.ListenAddrs()[0]
	for name, unchecked := range map[string]string{
		"kafka sink": "producing a record", "kafka source": "joining the consumer group", "kafka channel": "producing a record, joining the consumer group",
	} {
		out, code := run(t, "json", remotes[name], address, time.Minute)
		var results []validate.Result
		if err := json.Unmarshal([]byte(out), &results); err != nil || code != 0 || len(results[0].Targets) != 1 {
			t.Fatalf("%s: exit code %d, %v; want 0 and one target:\n%s", name, code, err, out)
		}
		if got := results[0].Targets[0]; !got.OK || got.Line != 9 || got.Address != address || !strings.Contains(got.Checked, "topic t has leaders") || got.Unchecked != unchecked {
			t.Errorf("%s: got %+v", name, got)
		}
		out, code = run(t, "table", strings.Replace(remotes[name], "= t\n", "= absent\n", 1), address, time.Minute)
		if code != cli.ExitUnreachable || !strings.Contains(out, "topic absent does not exist") {
			t.Errorf("%s of a missing topic: exit code %d:\n%s", name, code, out)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(t.Context())
	if err != nil || len(ends) != 1 || ends["t"][0].Offset != 0 {
		t.Errorf("end offsets afterwards: %v, %v; want only the empty topic t", ends, err)
	}
}

func TestConnectLeavesLocalSinksAndBrokenAgentsAlone(t *testing.T) {
	dir := t.TempDir()
	out, code := run(t, "table", seq+memory+lines("sinks.k1", "type = file_roll", fmt.Sprint("sink.directory = ", dir)), "", time.Minute)
	if files, _ := os.ReadDir(dir); code != 0 || len(files) > 0 || !strings.Contains(out, "no remote target to try") {
		t.Errorf("exit code %d, files %v:\n%s", code, files, out)
	}
	address, connected := silent(t)
	out, code = run(t, "table", remotes["avro sink"]+"a1.channels.c1.type = nonsense\n", address, time.Minute)
	if code != cli.ExitConfig || connected() || !strings.Contains(out, "no target was tried") {
		t.Errorf("an agent with an error: exit code %d, want 78 and no connection:\n%s", code, out)
	}
}

func TestConnectDoesNotDialThisNode(t *testing.T) {
	for _, name := range []string{"kafka sink", "kafka source", "kafka channel"} {
		out, code := run(t, "table", remotes[name], "this-node:9092", time.Second)
		if code != 0 || !strings.Contains(out, "not checked: the topics") {
			t.Errorf("%s: exit code %d, want 0 and a target that was not checked:\n%s", name, code, out)
		}
	}
}

func TestALocalPathNamesTheDirectoryWithoutACluster(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "misspelt")
	t.Setenv("FLUME_CONF_DIR", "")
	t.Setenv("HADOOP_CONF_DIR", dir)
	out, _ := run(t, "table", seq+memory+lines("sinks.k1", "type = hdfs", "hdfs.path = /events"), "", 0)
	if !strings.Contains(out, "SL0340") || !strings.Contains(out, "no core-site.xml in "+dir) {
		t.Errorf("want a warning that names %s:\n%s", dir, out)
	}
}
