package connectors

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestHadoopReadsWhatTheHDFSSinkWrites(t *testing.T) {
	tier.Full(t)
	h := peers.StartHDFS(t)
	t.Run("article.conf", func(t *testing.T) { articleWritesToHDFS(t, h) })
	for scheme, store := range map[string]string{"hdfs": "", "webhdfs": h.WebURL} {
		t.Run(scheme+" with every file type", func(t *testing.T) { everyFileType(t, h, store) })
		t.Run(scheme+" in safe mode and frozen", func(t *testing.T) { unavailableNameNode(t, h, store) })
	}
}

// hadoopAgent is an agent that finds the cluster through HADOOP_HOME.
type hadoopAgent struct {
	dir, conf, home string
	log             []byte // what was appended to app.log
}

func newHadoopAgent(t *testing.T, h *peers.HDFS) *hadoopAgent {
	dir := harness.WorkDir(t)
	a := &hadoopAgent{dir: dir, conf: filepath.Join(dir, "flume.conf"), home: filepath.Join(dir, "hadoop")}
	if err := errors.Join(os.MkdirAll(a.home+"/etc", 0o700), os.Symlink(h.ConfDir, a.home+"/etc/hadoop")); err != nil {
		t.Fatal(err)
	}
	return a
}

// configure tails app.log into an hdfs sink for each entry, which is "key=value …" below the sink.
func (a *hadoopAgent) configure(t *testing.T, store string, sinks map[string]string) {
	var names []string
	conf := "a.sources = r\na.sources.r.type = TAILDIR\na.sources.r.filegroups = f\na.sources.r.filegroups.f = " + a.dir + "/app.log\n" +
		"a.sources.r.positionFile = " + a.dir + "/positions.json\n"
	for name, properties := range sinks {
		names = append(names, name)
		conf += "a.channels." + name + ".type = file\n"
		for _, property := range append(strings.Fields(properties), "type=hdfs", "channel="+name, "hdfs.path="+store+a.dir+"/"+name,
			"hdfs.rollCount=0", "hdfs.rollSize=0", "hdfs.rollInterval=0") {
			conf += "a.sinks." + name + "." + property + "\n"
		}
	}
	conf += fmt.Sprintf("a.sinks = %[1]s\na.channels = %[1]s\na.sources.r.channels = %[1]s\n", strings.Join(names, " "))
	harness.WriteFile(t, a.conf, conf)
}

func (a *hadoopAgent) start(t *testing.T, args ...string) *harness.Node {
	c := harness.Command(nil, append(args, "--data", filepath.Join(a.dir, "data"), "--http", "127.0.0.1:0", "--ready-json")...)
	c.Env = append(os.Environ(), "HOME="+a.dir, "HADOOP_HOME="+a.home, "HADOOP_CONF_DIR=", "FLUME_CONF_DIR=", "HADOOP_USER_NAME=hdfs")
	n := harness.Start(t, filepath.Join(a.dir, "stderr"), c)
	n.MustBeReady()
	return n
}

const lineFill = 40

func (a *hadoopAgent) append(t *testing.T, lines int) {
	from := len(a.log)
	for id := range lines {
		a.log = harness.AppendLine(a.log, from+id, lineFill)
	}
	appendToFile(t, filepath.Join(a.dir, "app.log"), string(a.log[from:]))
}

func awaitLedger(t *testing.T, n *harness.Node, account string, events int) {
	t.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`sluice_ledger_events\{account=%q,[^}]*\} %d\n`, account, events))
	harness.Until(t, fmt.Sprint(events, " events are ", account), func() bool { return line.MatchString(n.Get("/metrics")) })
}

var (
	writableBytes = regexp.MustCompile(`(?m)\t[0-9a-f]{2}( [0-9a-f]{2})*$`)
	loggedLine    = regexp.MustCompile(`seq=\d+ .* crc=[0-9a-f]{8}`)
)

// expectInHDFS compares what "dfs -text" shows of the files in dir with want, in any order.
func expectInHDFS(t *testing.T, h *peers.HDFS, dir string, want []byte) {
	t.Helper()
	text := writableBytes.ReplaceAllFunc(h.Run(t, "dfs", "-text", dir+"/*"), func(dump []byte) (body []byte) {
		_, _ = fmt.Sscanf(string(bytes.Join(bytes.Fields(dump), nil)), "%x", &body)
		return body
	})
	got := loggedLine.FindAll(text, -1)
	slices.SortFunc(got, bytes.Compare)
	if !slices.EqualFunc(got, loggedLine.FindAll(want, -1), bytes.Equal) {
		t.Errorf("Hadoop reads %d lines in %s, want each of the %d written once:\n%.300s", len(got), dir, bytes.Count(want, []byte("\n")), text)
	}
}

func articleWritesToHDFS(t *testing.T, h *peers.HDFS) {
	a := newHadoopAgent(t, h)
	text, err := os.ReadFile(harness.Examples + "/article.conf")
	if err != nil {
		t.Fatal(err)
	}
	moved, _ := harness.Here(t, a.dir, string(text))
	log, err := os.ReadFile(a.dir + "/var/log/app.log")
	if err := errors.Join(err, os.WriteFile(a.conf, []byte(moved), 0o600)); err != nil {
		t.Fatal(err)
	}
	n := a.start(t, "agent", "-n", "agent", "-f", a.conf)
	awaitLedger(t, n, "delivered", 10) // what tail prints
	n.Stop()
	expectInHDFS(t, h, a.dir+"/flume/events", log[len(log)/10*9:])
	if local, _ := filepath.Glob(a.dir + "/flume/events/*"); len(local) > 0 || n.Said("SL0340") > 0 {
		t.Errorf("local files %q, or a warning of them:\n%s", local, n.Messages())
	}
}

func everyFileType(t *testing.T, h *peers.HDFS, store string) {
	sinks := map[string]string{
		"writable":   "",
		"text":       "hdfs.writeFormat=Text",
		"blocks":     "hdfs.codeC=snappy",
		"plain":      "hdfs.fileType=DataStream",
		"avro":       "hdfs.fileType=DataStream serializer=avro_event",
		"compressed": "hdfs.fileType=CompressedStream hdfs.codeC=gzip",
	}
	a := newHadoopAgent(t, h)
	schema := fmt.Sprintf(`{"type":"fixed","name":"Line","size":%d}`, len(harness.AppendLine(nil, 0, lineFill))-1)
	harness.WriteFile(t, a.dir+"/line.avsc", schema)
	inHDFS := "/" + filepath.Base(a.dir) + ".avsc"
	h.Run(t, "dfs", "-put", a.dir+"/line.avsc", inHDFS)
	sinks["datums"] = "hdfs.fileType=DataStream serializer=org.apache.flume.sink.hdfs.AvroEventSerializer$Builder serializer.schemaURL=hdfs://" + inHDFS
	a.configure(t, store, sinks)
	for _, end := range []func(*harness.Node){(*harness.Node).Kill, (*harness.Node).Stop} {
		n := a.start(t, "serve", "--kafka", "127.0.0.1:0", a.conf)
		a.append(t, 500)
		awaitLedger(t, n, "delivered", 500*len(sinks))
		end(n)
	}
	if listing := h.Run(t, "dfs", "-ls", "-R", a.dir); bytes.Contains(listing, []byte(".tmp")) {
		t.Errorf("in-use files remain:\n%s", listing)
	}
	for name := range sinks {
		expectInHDFS(t, h, a.dir+"/"+name, a.log)
	}
}

func unavailableNameNode(t *testing.T, h *peers.HDFS, store string) {
	a := newHadoopAgent(t, h)
	a.configure(t, store, map[string]string{"k": "hdfs.fileType=DataStream"})
	n := a.start(t, "agent", "-n", "a", "-f", a.conf)
	h.Run(t, "dfsadmin", "-safemode", "enter")
	leave := func() { _, _ = h.Try("dfsadmin", "-safemode", "leave") }
	defer leave()
	a.append(t, 100)
	harness.Until(t, "readiness names safe mode", func() bool { return strings.Contains(n.Get("/readyz?verbose"), "safe mode") })
	leave()
	awaitLedger(t, n, "delivered", 100)

	// SIGTERM ends the agent while its calls hang, and the next run completes the file.
	nameNode := h.PID(t, "nn")
	thaw := func() { _ = syscall.Kill(nameNode, syscall.SIGCONT) }
	defer thaw()
	if err := syscall.Kill(nameNode, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	a.append(t, 100)
	awaitLedger(t, n, "received", 200)
	_ = n.Cmd.Process.Signal(syscall.SIGTERM)
	harness.Until(t, "the agent has ended", func() bool { return n.Cmd.Process.Signal(syscall.Signal(0)) != nil })
	thaw()
	n = a.start(t, "agent", "-n", "a", "-f", a.conf)
	awaitLedger(t, n, "held", 0)
	n.Stop()
	expectInHDFS(t, h, a.dir+"/k", a.log)
}
