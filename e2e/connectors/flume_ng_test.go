package connectors

import (
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// sinkCalled is an agent whose sink has the given name.
func sinkCalled(name string) string {
	return strings.ReplaceAll("a.channels = c\na.sinks = K\na.channels.c.type = memory\na.sinks.K.type = null\na.sinks.K.channel = c\n", "K", name)
}

func untilSink(n *harness.Node, name string) {
	n.T.Helper()
	n.MustBeReady()
	harness.Until(n.T, "the sink "+name+" runs", func() bool { return strings.Contains(n.Get("/api/v1/status"), `"`+name+`"`) })
}

func TestAConfigurationFromAWebServer(t *testing.T) {
	tier.Long(t)
	var text atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, text.Load().(string))
	}))
	defer server.Close()
	dir := harness.WorkDir(t)
	args := []string{"-conf-uri", server.URL + "/a.conf", "-user", "me", "-pwd", "hunter2", "-b", filepath.Join(dir, "backup")}
	text.Store(sinkCalled("first"))
	n := harness.Launch(t, dir, args...)
	untilSink(n, "first")
	reload := func(to string) {
		text.Store(to)
		if err := n.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	reload(sinkCalled("second"))
	untilSink(n, "second")
	reload("<html>maintenance</html>")
	n.UntilSaid("reload rejected")
	n.Kill()
	server.Close()
	n = harness.Launch(t, dir, args...)
	untilSink(n, "second")
	if n.Said("starting with its backup") != 1 || n.Said("hunter2") > 0 {
		t.Errorf("want a word of the backup, and none of the password:\n%s", n.Messages())
	}
}

// setZnode creates or changes a znode, and the znodes above it.
func setZnode(t *testing.T, server, path, data string) {
	t.Helper()
	session, _, err := zk.Connect([]string{server}, 10*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	harness.Until(t, "ZooKeeper takes "+path, func() bool {
		parent := ""
		for name := range strings.SplitSeq(path[1:], "/") {
			parent += "/" + name
			_, _ = session.Create(parent, nil, 0, zk.WorldACL(zk.PermAll)) // Set tells whether it is there
		}
		_, err := session.Set(path, []byte(data), -1)
		return err == nil
	})
}

func TestAConfigurationFromARealZooKeeper(t *testing.T) {
	peer := peers.Start(t, "zookeeper")
	address, dir := peer.Values["address"], harness.WorkDir(t)
	// With so rare a poll, only the watch can bring a change.
	args := []string{"-z", address + "/site", "-p", "/agents", "-i", "3600", "-b", filepath.Join(dir, "backup")}
	n := harness.Launch(t, dir, args...)
	n.UntilSaid("waiting for the configuration")
	for _, name := range []string{"first", "second"} {
		setZnode(t, address, "/site/agents/a", sinkCalled(name))
		untilSink(n, name)
	}
	if out, errs, code := harness.Call(t, "validate", "-n", "a", "-z", address, "-p", "/site/agents"); code != 0 || !strings.Contains(out, "would run: a") {
		t.Errorf("validate: exit %d, %s%s", code, out, errs)
	}
	peer.Kill(t, "zookeeper")
	peer.Restart(t, "zookeeper")
	setZnode(t, address, "/site/agents/a", sinkCalled("third"))
	untilSink(n, "third")
	setZnode(t, address, "/site/agents/a", "")
	n.UntilSaid("is empty")

	peer.Kill(t, "zookeeper")
	n.Stop()
	n = harness.Launch(t, dir, args...)
	untilSink(n, "third")
	peer.Restart(t, "zookeeper")
	setZnode(t, address, "/site/agents/a", sinkCalled("fourth"))
	untilSink(n, "fourth")
}

func TestBrokersAndOffsetsFromARealZooKeeper(t *testing.T) {
	address, dir := peers.Start(t, "zookeeper").Values["address"], harness.WorkDir(t)
	broker := harness.Start(t, filepath.Join(dir, "broker.log"),
		harness.Command(nil, "serve", "--data", filepath.Join(dir, "broker"), "--http", "127.0.0.1:0", "--kafka", "127.0.0.1:0", "--ready-json"))
	broker.MustBeReady()
	harness.ExpectExit(t, 0, "", "topic", "create", "logs", "flume-channel", "--partitions", "1", "--bootstrap-server", broker.Kafka)
	if _, errs, code := harness.CallWith(t, "zero\none\ntwo\n", "kafka-console-producer", "--bootstrap-server", broker.Kafka, "--topic", "logs"); code != 0 {
		t.Fatal(errs)
	}
	conf := filepath.Join(dir, "flume.conf")
	harness.WriteFile(t, conf, fmt.Sprintf(`a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a.sources.r.zookeeperConnect = %[1]s/kafka
a.sources.r.topic = logs
a.sources.r.groupId = old
a.sources.r.channels = c
a.channels.c.type = org.apache.flume.channel.kafka.KafkaChannel
a.channels.c.zookeeperConnect = %[1]s/kafka
a.sinks.k.type = logger
a.sinks.k.channel = c
`, address))
	setZnode(t, address, "/kafka/consumers/old/offsets/logs/0", "1")
	n := harness.Launch(t, dir, "-f", conf)
	n.MustBeReady()
	n.UntilReason("no broker is registered")
	setZnode(t, address, "/kafka/brokers/ids/1", `{"version":4,"endpoints":["PLAINTEXT://`+broker.Kafka+`"]}`)
	n.UntilSaid("74 77 6F") // "two", as the logger prints it
	if n.Said("6F 6E 65") != 1 || n.Said("7A 65 72 6F") != 0 {
		t.Errorf("want the records from offset 1 on:\n%s", n.Messages())
	}
	n.UntilReady()
	if out, errs, code := harness.Call(t, "validate", "--connect", conf); code != 0 || !strings.Contains(out, "reachable") {
		t.Errorf("validate --connect: exit %d, %s%s", code, out, errs)
	}
}

// gangliaRound returns the distinct packets of one of an agent's reports, but for the values
// that depend on timing. run starts the agent with the given options.
func gangliaRound(t *testing.T, isGanglia3 string, run func(options ...string) (stop func())) []string {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	defer run("-Dflume.monitoring.type=ganglia", "-Dflume.monitoring.pollFrequency=1",
		"-Dflume.monitoring.hosts="+socket.LocalAddr().String(), "-Dflume.monitoring.isGanglia3="+isGanglia3)()
	_ = socket.SetDeadline(time.Now().Add(time.Minute))
	seen := map[string]int{}
	for buffer, most := make([]byte, 1500), 0; most < 5; { // Flume's first reports lack what has not started
		n, _, err := socket.ReadFrom(buffer)
		if err != nil {
			t.Fatal(err)
		}
		packet := string(buffer[:n])
		for _, name := range []string{"StartTime", "EventTakeAttemptCount", "BatchEmptyCount", "Connection"} {
			if at := strings.Index(packet, name); at >= 0 && packet[3] != 128 { // 128 is metadata
				packet = packet[:at+len(name)]
			}
		}
		if seen[packet]++; strings.Contains(packet, "ChannelCapacity") {
			most = max(most, seen[packet])
		}
	}
	maps.DeleteFunc(seen, func(_ string, times int) bool { return times < 2 })
	return slices.Sorted(maps.Keys(seen))
}

func TestGangliaPacketsAreThoseOfRealFlume(t *testing.T) {
	flume, dir := peers.InstallFlume(t), harness.WorkDir(t)
	conf := filepath.Join(dir, "flume.conf")
	text := "a.sources = r\na.sources.r.type = spooldir\na.sources.r.spoolDir = " + t.TempDir() + "\na.sources.r.channels = c\n" + sinkCalled("k") +
		"a.sinks.k.type = file_roll\na.sinks.k.sink.directory = " + dir + "\n"
	harness.WriteFile(t, conf, text)
	for _, isGanglia3 := range []string{"false", "true"} {
		want := gangliaRound(t, isGanglia3, func(options ...string) func() { return flume.Start(t, "a", conf, options...) })
		got := gangliaRound(t, isGanglia3, func(options ...string) func() { return harness.Launch(t, dir, append(options, "-f", conf)...).Stop })
		for _, packet := range slices.Concat(got, want) {
			if sluice, flume := slices.Contains(got, packet), slices.Contains(want, packet); sluice != flume {
				t.Errorf("isGanglia3=%s: from sluice: %v, from Flume: %v: %q", isGanglia3, sluice, flume, packet)
			}
		}
		t.Logf("isGanglia3=%s: %d packets", isGanglia3, len(want))
	}
}

func TestARealGmondShowsTheMetrics(t *testing.T) {
	address, dir := peers.Start(t, "gmond").Values["address"], harness.WorkDir(t)
	conf := filepath.Join(dir, "flume.conf")
	harness.WriteFile(t, conf, sinkCalled("k"))
	harness.Launch(t, dir, "-f", conf, "-Dflume.monitoring.type=ganglia", "-Dflume.monitoring.pollFrequency=1", "-Dflume.monitoring.hosts="+address).MustBeReady()
	harness.Until(t, "gmond has the channel's capacity", func() bool {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		xml, _ := io.ReadAll(conn)
		return strings.Contains(string(xml), `NAME="flume.CHANNEL.c.ChannelCapacity" VAL="100" TYPE="float"`)
	})
}
