package e2e

import (
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/e2e/peers"
)

// sinkCalled is an agent whose sink has the given name.
func sinkCalled(name string) string {
	return strings.ReplaceAll("a.channels = c\na.sinks = K\na.channels.c.type = memory\na.sinks.K.type = null\na.sinks.K.channel = c\n", "K", name)
}

// launch starts the agent a with its store and its log in dir.
func launch(t *testing.T, dir string, args ...string) *node {
	t.Helper()
	return start(t, filepath.Join(dir, "agent.log"), command(nil, append([]string{
		"agent", "-name", "a", "--data", filepath.Join(dir, "data"), "--http", "127.0.0.1:0", "--ready-json",
	}, args...)...))
}

func (n *node) untilSink(name string) {
	n.t.Helper()
	n.mustBeReady()
	until(n.t, "the sink "+name+" runs", func() bool { return strings.Contains(n.get("/api/v1/status"), `"`+name+`"`) })
}

func (n *node) untilSaid(words string) {
	n.t.Helper()
	until(n.t, "the node says "+words, func() bool { return n.said(words) > 0 })
}

func TestAConfigurationFromAWebServer(t *testing.T) {
	long(t)
	var text atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, text.Load().(string))
	}))
	defer server.Close()
	dir := workDir(t)
	args := []string{"-conf-uri", server.URL + "/a.conf", "-user", "me", "-pwd", "hunter2", "-b", filepath.Join(dir, "backup")}
	text.Store(sinkCalled("first"))
	n := launch(t, dir, args...)
	n.untilSink("first")
	reload := func(to string) {
		text.Store(to)
		if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	reload(sinkCalled("second"))
	n.untilSink("second")
	reload("<html>maintenance</html>")
	n.untilSaid("reload rejected")
	n.kill()
	server.Close()
	n = launch(t, dir, args...)
	n.untilSink("second")
	if n.said("starting with its backup") != 1 || n.said("hunter2") > 0 {
		t.Errorf("want a word of the backup, and none of the password:\n%s", n.messages())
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
	until(t, "ZooKeeper takes "+path, func() bool {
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
	address, dir := peer.Values["address"], workDir(t)
	// With so rare a poll, only the watch can bring a change.
	args := []string{"-z", address + "/site", "-p", "/agents", "-i", "3600", "-b", filepath.Join(dir, "backup")}
	n := launch(t, dir, args...)
	n.untilSaid("waiting for the configuration")
	for _, name := range []string{"first", "second"} {
		setZnode(t, address, "/site/agents/a", sinkCalled(name))
		n.untilSink(name)
	}
	if out, errs, code := call(t, "validate", "-n", "a", "-z", address, "-p", "/site/agents"); code != 0 || !strings.Contains(out, "would run: a") {
		t.Errorf("validate: exit %d, %s%s", code, out, errs)
	}
	peer.Kill(t, "zookeeper")
	peer.Restart(t, "zookeeper")
	setZnode(t, address, "/site/agents/a", sinkCalled("third"))
	n.untilSink("third")
	setZnode(t, address, "/site/agents/a", "")
	n.untilSaid("is empty")

	peer.Kill(t, "zookeeper")
	n.stop()
	n = launch(t, dir, args...)
	n.untilSink("third")
	peer.Restart(t, "zookeeper")
	setZnode(t, address, "/site/agents/a", sinkCalled("fourth"))
	n.untilSink("fourth")
}

func TestBrokersAndOffsetsFromARealZooKeeper(t *testing.T) {
	address, dir := peers.Start(t, "zookeeper").Values["address"], workDir(t)
	broker := start(t, filepath.Join(dir, "broker.log"),
		command(nil, "serve", "--data", filepath.Join(dir, "broker"), "--http", "127.0.0.1:0", "--kafka", "127.0.0.1:0", "--ready-json"))
	broker.mustBeReady()
	if _, errs, code := call(t, "topic", "create", "logs", "flume-channel", "--partitions", "1", "--bootstrap-server", broker.kafka); code != 0 {
		t.Fatal(errs)
	}
	if _, errs, code := callWith(t, "zero\none\ntwo\n", "kafka-console-producer", "--bootstrap-server", broker.kafka, "--topic", "logs"); code != 0 {
		t.Fatal(errs)
	}
	conf := filepath.Join(dir, "flume.conf")
	if err := os.WriteFile(conf, fmt.Appendf(nil, `a.sources = r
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
`, address), 0o600); err != nil {
		t.Fatal(err)
	}
	setZnode(t, address, "/kafka/consumers/old/offsets/logs/0", "1")
	n := launch(t, dir, "-f", conf)
	n.mustBeReady()
	n.untilReason("no broker is registered")
	setZnode(t, address, "/kafka/brokers/ids/1", `{"version":4,"endpoints":["PLAINTEXT://`+broker.kafka+`"]}`)
	n.untilSaid("74 77 6F") // "two", as the logger prints it
	if n.said("6F 6E 65") != 1 || n.said("7A 65 72 6F") != 0 {
		t.Errorf("want the records from offset 1 on:\n%s", n.messages())
	}
	n.untilReady()
	if out, errs, code := call(t, "validate", "--connect", conf); code != 0 || !strings.Contains(out, "reachable") {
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
	flume, dir := peers.InstallFlume(t), workDir(t)
	conf := filepath.Join(dir, "flume.conf")
	text := "a.sources = r\na.sources.r.type = spooldir\na.sources.r.spoolDir = " + t.TempDir() + "\na.sources.r.channels = c\n" + sinkCalled("k") +
		"a.sinks.k.type = file_roll\na.sinks.k.sink.directory = " + dir + "\n"
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, isGanglia3 := range []string{"false", "true"} {
		want := gangliaRound(t, isGanglia3, func(options ...string) func() { return flume.Start(t, "a", conf, options...) })
		got := gangliaRound(t, isGanglia3, func(options ...string) func() { return launch(t, dir, append(options, "-f", conf)...).stop })
		for _, packet := range slices.Concat(got, want) {
			if sluice, flume := slices.Contains(got, packet), slices.Contains(want, packet); sluice != flume {
				t.Errorf("isGanglia3=%s: from sluice: %v, from Flume: %v: %q", isGanglia3, sluice, flume, packet)
			}
		}
		t.Logf("isGanglia3=%s: %d packets", isGanglia3, len(want))
	}
}

func TestARealGmondShowsTheMetrics(t *testing.T) {
	address, dir := peers.Start(t, "gmond").Values["address"], workDir(t)
	conf := filepath.Join(dir, "flume.conf")
	if err := os.WriteFile(conf, []byte(sinkCalled("k")), 0o600); err != nil {
		t.Fatal(err)
	}
	launch(t, dir, "-f", conf, "-Dflume.monitoring.type=ganglia", "-Dflume.monitoring.pollFrequency=1", "-Dflume.monitoring.hosts="+address).mustBeReady()
	until(t, "gmond has the channel's capacity", func() bool {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		xml, _ := io.ReadAll(conn)
		return strings.Contains(string(xml), `NAME="flume.CHANNEL.c.ChannelCapacity" VAL="100" TYPE="float"`)
	})
}
