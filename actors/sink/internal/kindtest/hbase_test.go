package kindtest_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/builtin"
	"github.com/sluicehq/sluice/actors/sink/internal/hbase"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/client/hbase/hbasetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// properties are those of a sink that writes to cluster, and more as "name=value".
func properties(zookeeper string, more ...string) map[string]string {
	all := map[string]string{"table": "t", "columnFamily": "f", "zookeeperQuorum": zookeeper}
	for _, pair := range more {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

func TestTheSharedSuite(t *testing.T) {
	tier.Medium(t)
	type maker = func(api.Env) (api.Sink, error)
	for name, newSink := range map[string]func(zk string) maker{
		"hbase": func(zk string) maker { return kindtest.Maker("hbase", properties(zk, "serializer.suffix=nano")) },
		"hbase2": func(zk string) maker {
			return kindtest.Maker("hbase2", properties(zk, "serializer=regex", "serializer.colNames=pCol"))
		},
		"asynchbase": func(zk string) maker { return kindtest.Maker("asynchbase", properties(zk, "coalesceIncrements=true")) },
	} {
		t.Run(name, func(t *testing.T) {
			sinktest.Run(t, func(t *testing.T) sinktest.Target {
				cluster := hbasetest.Start(t)
				return sinktest.Target{
					New: newSink(cluster.ZooKeeper), Once: true,
					Read: func(*testing.T) (bodies []string) {
						for _, row := range cluster.Rows() {
							if row.Key != "incRow" {
								bodies = append(bodies, row.Cells["pCol"])
							}
						}
						return bodies
					},
					Break: func(*testing.T) func() {
						cluster.SetFaults(hbasetest.Faults{Family: "other"})
						return func() { cluster.SetFaults(hbasetest.Faults{}) }
					},
				}
			})
		})
	}
}

// bench is a sink with a cluster, and what the node would keep for it.
type bench struct {
	*hbasetest.Cluster
	t           *testing.T
	properties  map[string]string
	compat      bool
	state       api.State
	sink        api.Sink
	deadLetters []string // "body: reason"
}

func newBench(t *testing.T, more ...string) *bench {
	cluster := hbasetest.Start(t)
	b := &bench{Cluster: cluster, t: t, properties: properties(cluster.ZooKeeper, more...), state: api.State{}}
	b.restart()
	return b
}

func (b *bench) restart() {
	b.t.Helper()
	s, err := kindtest.Maker("hbase2", b.properties)(api.Env{
		Compat: b.compat, Counters: new(api.Counters), State: maps.Clone(b.state),
		Keep: func(_ context.Context, state api.State) error { maps.Copy(b.state, state); return nil },
		DeadLetter: func(s *record.Slab, i int, _, reason string) {
			b.deadLetters = append(b.deadLetters, string(s.Body(i))+": "+reason)
		},
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.sink = s
	b.t.Cleanup(func() { _ = s.Close() })
}

const readMs = 1700000000123

// try delivers events that were read at readMs and have the header host=hé.
func (b *bench) try(first record.Offset, bodies ...string) error {
	slab := record.NewSlab(100)
	defer slab.Release()
	for _, body := range bodies {
		slab.Append([]byte(body))
	}
	slab.SetTime(readMs)
	slab.SetCommon("host", []byte("hé"))
	return b.sink.Deliver(b.t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: first})
}

func (b *bench) deliver(first record.Offset, bodies ...string) {
	b.t.Helper()
	if err := b.try(first, bodies...); err != nil {
		b.t.Fatal(err)
	}
}

// want checks the number of rows besides the counter's, and the counter.
func (b *bench) want(rows int, count uint64) {
	b.t.Helper()
	gotRows, gotCount := len(b.Rows()), uint64(0)
	for _, row := range b.Rows() {
		if row.Key == "incRow" {
			gotRows, gotCount = gotRows-1, row.Counter("iCol")
		}
	}
	if gotRows != rows || gotCount != count {
		b.t.Errorf("got %d rows and a count of %d, want %d and %d", gotRows, gotCount, rows, count)
	}
}

func TestRowKeysHaveFlumesFormAndSurviveARestart(t *testing.T) {
	const uuid = `[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}`
	for setting, form := range map[string]string{
		"enableWal=true":              "default" + uuid,
		"serializer.suffix=unknown":   "default" + uuid,
		"serializer.rowPrefix=web-":   "web-" + uuid,
		"serializer.suffix=random":    `default-?\d{1,19}`,
		"serializer.suffix=nano":      `default1700000000123\d{6}`,
		"serializer.suffix=timestamp": `default1700000000123-\w{10}-[789]`,
		"serializer=org.apache.flume.sink.hbase.RegexHbaseEventSerializer": `1700000000123-\w{10}-[789]`,
	} {
		b := newBench(t, setting)
		b.deliver(7, "same", "same")
		b.restart()
		b.deliver(8, "same", "same")
		var keys []string
		for _, row := range b.Rows() {
			if regexp.MustCompile("^" + form + "$").MatchString(row.Key) {
				keys = append(keys, row.Key)
			}
		}
		if len(keys) != 3 {
			t.Errorf("%s: want 3 rows like %s, got %v", setting, form, b.Rows())
		}
	}
}

// An upgrade between two deliveries of an event must not give it a second row.
func TestTheKeyOfAnEventIsFixed(t *testing.T) {
	b := newBench(t)
	b.state["hbase.writer"] = []byte("ABCDEFGHIJ")
	b.restart()
	b.deliver(7, "body")
	if got, want := b.Rows()[0].Key, "defaultc6b0af74-2931-443c-9328-dd5f1de41f06"; got != want {
		t.Errorf("got the key %s, want %s", got, want)
	}
}

func TestOtherEventsAtTheSamePositionGetOtherRows(t *testing.T) {
	b := newBench(t)
	b.deliver(0, "a")
	b.deliver(0, "b") // the channel was recreated
	clear(b.state)    // another agent
	b.restart()
	b.deliver(0, "a")
	b.want(3, 3)
}

func TestAnEventOfATopicChannelKeepsItsKeyWhenItIsReadAgain(t *testing.T) {
	cluster := hbasetest.Start(t)
	s, err := hbase.New(topologies.SettingsOf(kinds.Sink, "hbase", properties(cluster.ZooKeeper, "serializer=regex")),
		api.Env{Portable: true, Counters: new(api.Counters), State: api.State{"hbase.writer": []byte("ABCDEFGHIJ")}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	slab := record.NewSlab(100)
	defer slab.Release()
	slab.Append([]byte("body"))
	slab.SetHeader(0, "timestamp", []byte("123"))
	for now := range int64(2) {
		slab.SetTime(now)
		if err := s.Deliver(t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: 7}); err != nil {
			t.Fatal(err)
		}
	}
	if rows := cluster.Rows(); len(rows) != 1 || rows[0].Key != "123-ABCDEFGHIJ-7" {
		t.Errorf("got %v, want one row with the record's timestamp", rows)
	}
}

func TestTimestampKeysCollideOnlyWithCompat(t *testing.T) {
	b := newBench(t, "serializer.suffix=timestamp")
	b.compat = true
	b.restart()
	b.deliver(0, "a", "b")
	if row := b.Rows()[0]; row.Key != "default1700000000123" || row.Cells["pCol"] != "b" {
		t.Errorf("got %v, want Flume's key with the last body", row)
	}
}

func TestTheCounterCountsEachStoredEventOnce(t *testing.T) {
	tier.Medium(t)
	for setting, increments := range map[string]int{"coalesceIncrements=false": 3, "coalesceIncrements=true": 1} {
		b := newBench(t, setting)
		calls := 0
		b.SetFaults(hbasetest.Faults{LoseResponse: func() bool { calls++; return calls == 1 || calls == 3 }})
		b.deliver(0, "a", "b", "c")
		b.restart()
		b.deliver(0, "a", "b", "c")
		b.want(3, 3)
		if got := b.Calls("increment"); got != increments {
			t.Errorf("%s: got %d increments, want %d", setting, got, increments)
		}
		b.SetFaults(hbasetest.Faults{MaxValueBytes: 8})
		b.deliver(3, "d", "much too long", "e")
		b.want(5, 5)
		if len(b.deadLetters) != 1 || !strings.HasPrefix(b.deadLetters[0], "much too long: ") {
			t.Errorf("%s: got the dead letters %q, want the long event", setting, b.deadLetters)
		}
	}
}

func TestARetryFromAMemoryChannelAddsNoRows(t *testing.T) {
	b := newBench(t)
	b.SetFaults(hbasetest.Faults{Throw: func(row, _ string) string { return map[string]string{"incRow": "DoNotRetryIOException"}[row] }})
	for range 2 {
		if err := b.try(-1, "a", "a", "b"); err == nil {
			t.Fatal("got no error while the increments fail")
		}
	}
	b.SetFaults(hbasetest.Faults{})
	b.deliver(-1, "a")
	b.deliver(-1, "a", "b", "a")
	b.want(4, 4)
	b.deliver(-1, "a")
	b.restart()
	b.deliver(-1, "a")
	b.want(6, 6)
}

func TestTheSimpleSerializersColumnsAndTheWAL(t *testing.T) {
	b := newBench(t, "serializer.payloadColumn=p", "serializer.incrementRow=r", "serializer.incrementColumn=n", "enableWal=false")
	b.deliver(0, "\xff\x00")
	if rows := b.Rows(); len(rows) != 2 || rows[0].Cells["p"] != "\xff\x00" || rows[1].Key != "r" || rows[1].Counter("n") != 1 || !rows[0].SkipWAL || !rows[1].SkipWAL {
		t.Errorf("got %+v, want the body in p and a count in r:n, both without the WAL", rows)
	}
	b = newBench(t, "serializer.disableIncrement=true")
	b.deliver(0, "a")
	if rows := b.Rows(); len(rows) != 1 || rows[0].SkipWAL {
		t.Errorf("got %+v, want one row, with the WAL", rows)
	}
}

func TestTheRegexSerializer(t *testing.T) {
	for _, test := range []struct{ settings, body, want string }{
		{"", "two\nlines\n", "map[payload:two\nlines\n]"},
		{"", "", "map[payload:]"},
		{"", "\xff", "map[payload:\uFFFD]"},
		{`regex=(\w+) (\d+);colNames=a, b,`, "x 1", "map[ b:1 a:x]"},
		{`regex=(a|ab);colNames=c`, "ab", "map[c:ab]"},
		{`regex=(\d+)`, "1x", "1x: the body does not match"},
		{`regex=(a)`, "A", "A: the body does not match"},
		{`regex=(a);regexIgnoreCase=true`, "A", "map[payload:A]"},
		{`regex=(a)(b)?;colNames=a,b`, "a", "map[a:a]"},
		{`regex=(?=a)(.+)`, "a\nb", "map[payload:a\nb]"},
		{`regex=(.*),(.*);colNames=v,row_key;rowKeyIndex=1`, "1,k", "{k map[v:1]"},
		{`regex=(.*),(.*);colNames=v,ROW_KEY;rowKeyIndex=1`, "1,", "1,: the row key is empty"},
		{`depositHeaders=true`, "x", "map[host:hé payload:x]"},
		{`charset=ISO-8859-1;colNames=é;depositHeaders=true`, "\xe9", "map[host:h\xe9 \xe9:é]"},
		{`charset=GBK`, "\xd6\xd0", "map[payload:中]"},
	} {
		settings := []string{"serializer=regex"}
		for setting := range strings.FieldsFuncSeq(test.settings, func(r rune) bool { return r == ';' }) {
			settings = append(settings, "serializer."+setting)
		}
		b := newBench(t, settings...)
		b.deliver(0, test.body)
		if got := fmt.Sprint(b.Rows(), b.deadLetters); !strings.Contains(got, test.want) || len(b.Rows())+len(b.deadLetters) != 1 {
			t.Errorf("%s with %q: got %q, want %q", test.settings, test.body, got, test.want)
		}
	}
}

func TestBadHBaseSettingsAreRefused(t *testing.T) {
	for settings, want := range map[string]string{
		"table=a b":                                 "NAMESPACE:TABLE",
		"columnFamily=f:q":                          "one family",
		"zookeeperQuorum=zk:port":                   "HOST:PORT",
		"kerberosPrincipal=flume":                   "hbase.regionserver.kerberos.principal",
		"znodeParent=hbase":                         "absolute path",
		"serializer=com.example.Custom":             "cannot load Java classes",
		"serializer.incrementRow=":                  "from 1 to",
		"serializer=regex;serializer.regex=(":       "regex",
		"serializer=regex;serializer.regex=(a)(b)":  "names: 1, groups: 2",
		"serializer=regex;serializer.charset=x":     "not supported",
		"serializer=regex;serializer.rowKeyIndex=1": "less than 1",
		"serializer=regex;serializer.rowKeyIndex=0": "must be called ROW_KEY",
		"serializer=regex;serializer.rowKeyIndex=0;serializer.colNames=ROW_KEY": "besides ROW_KEY",
	} {
		err := builtin.Kinds(nil).Check(topologies.SettingsOf(kinds.Sink, "hbase", properties("127.0.0.1:1", strings.Split(settings, ";")...)), false)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", settings, err, want)
		}
	}
}

func TestHBaseSiteSuppliesWhatThePropertiesLeaveOpen(t *testing.T) {
	cluster, home := hbasetest.Start(t), t.TempDir()
	host, port, _ := strings.Cut(cluster.ZooKeeper, ":")
	site := fmt.Sprintf(`<configuration>
		<property><name>hbase.zookeeper.quorum</name><value>%s</value></property>
		<property><name>hbase.zookeeper.property.clientPort</name><value>%s</value></property>
		<property><name>zookeeper.znode.parent</name><value>/elsewhere</value></property></configuration>`, host, port)
	if err := os.CopyFS(home, fstest.MapFS{"conf/hbase-site.xml": {Data: []byte(site)}}); err != nil {
		t.Fatal(err)
	}
	for name, dir := range map[string]string{"HBASE_HOME": home, "HBASE_CONF_DIR": filepath.Join(home, "conf"), "FLUME_CONF_DIR": filepath.Join(home, "conf")} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, dir)
			for _, test := range []struct{ kind, setting, want string }{
				{"hbase", "batchSize=1", "read /elsewhere/meta-region-server from ZooKeeper " + cluster.ZooKeeper},
				{"hbase", "znodeParent=/hbase", "<nil>"},
				{"asynchbase", "zookeeperQuorum=" + cluster.ZooKeeper, "<nil>"},
			} {
				s := makeSink(t, test.kind, properties("", test.setting), api.Env{})
				if got := fmt.Sprint(s.(api.Verifier).Verify(t.Context())); !strings.Contains(got, test.want) {
					t.Errorf("%s with %s: got %s, want %s", test.kind, test.setting, got, test.want)
				}
			}
		})
	}
}
