package connectors

import (
	bigendian "encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The subtests share one HBase and run in order; the last one restarts it.
func TestHBase(t *testing.T) {
	tier.Full(t)
	h := startHBase(t, peers.Start(t, "hbase"))
	t.Run("each line once over kills, splits and moves", h.testKills)
	t.Run("each record of a topic once", h.testTopic)
	t.Run("dead letters", h.testDeadLetters)
	t.Run("table faults", h.testTableFaults)
	t.Run("restart", h.testRestart)
}

func (h *hbase) quorum() string { return "zookeeperQuorum = " + h.Values["zookeeper"] }

// awaitCount waits until the simple serializer's counter has reached the number of lines.
func (a *hbaseAgent) awaitCount(t *testing.T, h *hbase) (count int) {
	t.Helper()
	harness.Until(t, "the counter has every line", func() bool {
		if value := h.scan(t, a.table)["incRow"]["iCol"]; len(value) == 8 {
			count = int(bigendian.BigEndian.Uint64([]byte(value)))
		}
		return count >= a.lines
	})
	return count
}

var hbaseDrained = regexp.MustCompile(`sluice_ledger_events\{account="delivered",[^}]*\} [1-9]`)

func (h *hbase) testKills(t *testing.T) {
	for _, test := range []struct {
		name, column, split string
		properties          []string
		counts              bool // exactly, as long as the counter's region stays
	}{
		{"hbase", "pCol", "default4", []string{"type = org.apache.flume.sink.hbase.HBaseSink"}, true},
		{"asynchbase", "pCol", "default3", []string{"type = asynchbase", "coalesceIncrements = true", "serializer.suffix = random",
			"serializer = org.apache.flume.sink.hbase.SimpleAsyncHbaseEventSerializer"}, false},
		{"hbase2", "payload", "2", []string{"type = hbase2", "serializer = org.apache.flume.sink.hbase2.RegexHBase2EventSerializer"}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := newHBaseAgent(t, newTableName(), append(test.properties, h.quorum())...)
			h.do(t, "create", a.table, "f", "default8", "defaultc")
			random := harness.Choices(t, 0)
			for range 8 {
				a.log(t, 2000)
				a.start(t)
				harness.Until(t, "something is delivered", func() bool { return hbaseDrained.MatchString(a.Get("/metrics")) })
				a.log(t, 2000)
				time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
				a.Kill()
			}
			a.start(t)
			a.awaitRows(t, h, test.column)
			if test.column == "pCol" {
				count := a.awaitCount(t, h)
				t.Logf("the counter is %d for %d lines", count, a.lines)
				if test.counts && count != a.lines {
					t.Errorf("the counter is %d, want %d", count, a.lines)
				}
			}
			for _, command := range [][]string{{"split", a.table, test.split}, {"move", a.table}} {
				a.log(t, 3000)
				h.do(t, command...)
				a.log(t, 500)
			}
			a.awaitRows(t, h, test.column)
			if regions := h.do(t, "regions", a.table); len(regions) != 4 {
				t.Errorf("got the regions %v, want 4", regions)
			}
			a.Stop()
		})
	}
}

func (h *hbase) testTopic(t *testing.T) {
	a := newHBaseAgent(t, newTableName())
	h.do(t, "create", a.table, "f")
	kafka := harness.FreeAddr(t)
	a.flags = []string{"--kafka", kafka, "--auto-create-topics"}
	conf := fmt.Sprintf(`a.channels = c
a.sinks = k
a.channels.c.type = topic
a.channels.c.topic = lines
a.sinks.k.type = hbase2
a.sinks.k.channel = c
a.sinks.k.table = %s
a.sinks.k.columnFamily = f
a.sinks.k.%s
`, a.table, h.quorum())
	harness.WriteFile(t, a.conf, conf)
	for range 4 {
		a.start(t)
		producer, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.DefaultProduceTopic("lines"), kgo.AllowAutoTopicCreation())
		if err != nil {
			t.Fatal(err)
		}
		var records []*kgo.Record
		for ; len(records) < 3000; a.lines++ {
			records = append(records, kgo.StringRecord(hbaseLine(a.lines)))
		}
		err = producer.ProduceSync(t.Context(), records...).FirstErr()
		if producer.Close(); err != nil {
			t.Fatal(err)
		}
		before := len(h.scan(t, a.table))
		harness.Until(t, "more is stored", func() bool { n := len(h.scan(t, a.table)); return n > before || n > a.lines })
		a.Kill()
	}
	a.start(t)
	a.awaitRows(t, h, "pCol")
	if count := a.awaitCount(t, h); count != a.lines {
		t.Errorf("the counter is %d, want %d", count, a.lines)
	}
	a.Stop()
}

func (h *hbase) testDeadLetters(t *testing.T) {
	namespace := newTableName()
	h.do(t, "namespace", namespace)
	a := newHBaseAgent(t, namespace+":keys", "type = hbase2", "serializer = regex", "serializer.regex = (.*?)=(.*)",
		"serializer.colNames = ROW_KEY,v", "serializer.rowKeyIndex = 0", "serializer.depositHeaders = true")
	a.env = []string{"HBASE_CONF_DIR=" + h.Values["conf"]}
	h.do(t, "create", a.table, "f", "b,")
	longKey := strings.Repeat("k", 32767)
	// The peer's hbase.server.keyvalue.maxsize is 1 MiB. The longest key comes first, so that
	// its region is looked up by it.
	a.logText(t, longKey+"=long\na=old\nno match\nbig="+strings.Repeat("x", 1<<20)+"\nb,c=2\n=empty key\n"+longKey+"k=too long\na=new\nz=last\n")
	a.start(t)
	var letters []byte
	harness.Until(t, "four dead letters", func() bool {
		letters, _ = os.ReadFile(filepath.Join(a.dir, "data", "dead-letters", "a", "k.jsonl"))
		return strings.Count(string(letters), "\n") >= 4 && h.scan(t, a.table)["z"] != nil
	})
	for _, reason := range []string{"does not match", "exceeds limit of 1048576", "row key is empty", "row key has 32768 bytes"} {
		if n := strings.Count(string(letters), reason); n != 1 {
			t.Errorf("%d dead letters say %q, want 1", n, reason)
		}
	}
	rows := h.scan(t, a.table)
	if len(rows) != 4 || rows["a"]["v"] != "new" || rows["b,c"]["v"] != "2" || rows[longKey]["v"] != "long" || rows["z"]["site"] != "berlin" {
		t.Errorf("want the rows a, b,c, z and the long one, with the header site; got %.40v", rows)
	}
	a.Stop()
}

// verify runs validate --connect and checks that it says want; "" is success.
func (a *hbaseAgent) verify(t *testing.T, want string) {
	t.Helper()
	out, err := a.command("validate", "--connect", a.conf).CombinedOutput()
	if (err == nil) != (want == "") || !strings.Contains(string(out), want) {
		t.Errorf("validate --connect: got %v, want %q\n%s", err, want, out)
	}
}

func (h *hbase) testTableFaults(t *testing.T) {
	a := newHBaseAgent(t, newTableName(), "type = hbase2", h.quorum())
	fails := func(cause string) {
		t.Helper()
		a.log(t, 100)
		a.awaitHealth(t, cause)
		a.verify(t, cause)
	}
	h.do(t, "create", a.table+"-", "f") // its neighbours in hbase:meta
	h.do(t, "create", a.table[:len(a.table)-1], "f")
	a.start(t)
	a.awaitHealth(t, "does not exist") // before the first event
	fails("does not exist")
	h.do(t, "create", a.table, "other")
	fails("has no column family")
	h.do(t, "family", a.table, "f")
	rows := a.awaitRows(t, h, "pCol")
	if a.verify(t, ""); h.scan(t, a.table)["sluice-verify"] != nil || rows["sluice-verify"] != nil {
		t.Error("verifying has left a row")
	}
	h.do(t, "disable", a.table)
	fails("is disabled")
	h.do(t, "enable", a.table)
	a.awaitRows(t, h, "pCol")
	if count := a.awaitCount(t, h); count != a.lines {
		t.Errorf("the counter is %d, want %d", count, a.lines)
	}
	h.do(t, "readonly", a.table)
	fails("read only")
	a.Stop()
}

func (h *hbase) testRestart(t *testing.T) {
	a := newHBaseAgent(t, newTableName(), "type = hbase2", "timeout = 3000", h.quorum())
	h.do(t, "create", a.table, "f", "default8")
	a.log(t, 20000)
	a.start(t)
	harness.Until(t, "something is delivered", func() bool { return hbaseDrained.MatchString(a.Get("/metrics")) })
	h.Kill(t, "hbase")
	a.log(t, 1000)
	a.awaitHealth(t, "no ZooKeeper server answers")
	h.Restart(t, "hbase")
	a.awaitRows(t, h, "pCol")
	t.Logf("the counter is %d for %d lines", a.awaitCount(t, h), a.lines)

	signal := func(s syscall.Signal) {
		if err := syscall.Kill(h.PID(t, "hbase"), s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	a.log(t, 100)
	a.awaitHealth(t, "no response within 3s")
	a.Stop()
}
