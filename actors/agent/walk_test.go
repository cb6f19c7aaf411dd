package agent_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/client/hbase/hbasetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

// walkBase is the agent in which one kind at a time is tried. In values, DIR is a fresh
// directory, PORT a local port that accepts connections, and ZOOKEEPER that of a fake HBase.
const walkBase = `sources=r channels=c,d sinks=k,l
sources.r.type=seq sources.r.totalEvents=3 sources.r.channels=c,d
channels.c.type=memory channels.c.capacity=10000 channels.c.transactionCapacity=1000 channels.d.type=memory
sinks.k.type=null sinks.k.channel=c sinks.l.type=null sinks.l.channel=d`

// walkPlaces say where a kind of each category stands: the key that names it, the
// prefix of its properties, and what has to be around it. A comma is a blank.
var walkPlaces = map[kinds.Category]struct{ key, prefix, around string }{
	kinds.Source:       {"sources.r.type", "sources.r.", ""},
	kinds.Channel:      {"channels.d.type", "channels.d.", ""},
	kinds.Sink:         {"sinks.k.type", "sinks.k.", ""},
	kinds.Selector:     {"sources.r.selector.type", "sources.r.selector.", ""},
	kinds.Interceptor:  {"sources.r.interceptors.i.type", "sources.r.interceptors.i.", "sources.r.interceptors=i"},
	kinds.Processor:    {"sinkgroups.g.processor.type", "sinkgroups.g.processor.", "sinkgroups=g sinkgroups.g.sinks=k,l sinks.l.channel=c sources.r.channels=c"},
	kinds.Serializer:   {"sinks.k.sink.serializer", "sinks.k.sink.serializer.", "sinks.k.type=file_roll sinks.k.sink.directory=DIR"},
	kinds.PathManager:  {"sinks.k.sink.pathManager", "sinks.k.sink.pathManager.", "sinks.k.type=file_roll sinks.k.sink.directory=DIR"},
	kinds.Deserializer: {"sources.r.deserializer", "sources.r.deserializer.", "sources.r.type=spooldir sources.r.spoolDir=DIR"},
	kinds.Handler:      {"sources.r.handler", "sources.r.handler.", "sources.r.type=http sources.r.bind=127.0.0.1 sources.r.port=0"},
	kinds.HBaseSerializer: {"sinks.k.serializer", "sinks.k.serializer.",
		"sinks.k.type=hbase sinks.k.table=t sinks.k.columnFamily=f sinks.k.zookeeperQuorum=ZOOKEEPER"},
	kinds.Extractor: {"sources.r.interceptors.i.serializers.s.type", "sources.r.interceptors.i.serializers.s.",
		"sources.r.interceptors=i sources.r.interceptors.i.type=regex_extractor sources.r.interceptors.i.regex=(.) sources.r.interceptors.i.serializers=s"},
}

// walkNeeds is the least with which a kind runs, where that is anything.
var walkNeeds = map[string]string{
	"source exec":                 "command=true",
	"source netcat":               "bind=127.0.0.1 port=0",
	"source netcatudp":            "bind=127.0.0.1 port=0",
	"source avro":                 "bind=127.0.0.1 port=0",
	"source thrift":               "bind=127.0.0.1 port=0",
	"source http":                 "bind=127.0.0.1 port=0",
	"source otlp":                 "bind=127.0.0.1 port=0",
	"source syslogtcp":            "host=127.0.0.1 port=0",
	"source syslogudp":            "host=127.0.0.1 port=0",
	"source multiport_syslogtcp":  "host=127.0.0.1 ports=0",
	"source taildir":              "filegroups=x filegroups.x=DIR/.*log positionFile=DIR/positions",
	"source spooldir":             "spoolDir=DIR",
	"source stress":               "maxTotalEvents=3 maxSuccessfulEvents=3",
	"sink file_roll":              "sink.directory=DIR",
	"sink hdfs":                   "hdfs.path=file://DIR hdfs.round=true",
	"sink hbase":                  "table=t columnFamily=f zookeeperQuorum=ZOOKEEPER",
	"sink hbase2":                 "table=t columnFamily=f zookeeperQuorum=ZOOKEEPER",
	"sink asynchbase":             "table=t columnFamily=f zookeeperQuorum=ZOOKEEPER",
	"sink avro":                   "hostname=127.0.0.1 port=PORT",
	"sink thrift":                 "hostname=127.0.0.1 port=PORT",
	"sink http":                   "endpoint=http://127.0.0.1:PORT/",
	"sink otlp":                   "endpoint=http://127.0.0.1:PORT/",
	"sink elasticsearch":          "hostNames=SEARCH",
	"interceptor regex_extractor": "regex=(.) serializers=x serializers.x.name=n",
	"interceptor expr":            "filter=true",
	"interceptor parse":           "format=logfmt",
	"interceptor redact":          "find=email",
	"interceptor json":            "accept=any onInvalid=keep",
	"interceptor search_replace":  "searchPattern=x",
	"extractor default":           "name=n",
	"extractor millis":            "name=n pattern=yyyy",
}

var badHosts = []string{"127.0.0.1:80", "127.0.0.1 # here", "http://127.0.0.1", "127.0.0.256", "*", "127.0.0.0/8", "[127.0.0.1]", "localhost"}

var badQuorums = []string{"ZOOKEEPER,", "ZOOKEEPER/hbase", "ZOOKEEPER ZOOKEEPER", ",", "127.0.0.1:65536"}

// walkValues replace those of the type for properties that name something outside, so
// that nothing is tried but on this machine, in DIR.
var walkValues = map[string][]string{
	"bind": badHosts, "host": badHosts, "hostname": badHosts,
	"port":                         {"-1", "65536", "x"},
	"ports":                        {"0 0", "-1", "65536", "0,0"},
	"endpoint":                     {"127.0.0.1", "ftp://127.0.0.1/", "http://", "http://127.0.0.1:65536/", "http://127.0.0.1:PORT/a b"},
	"command":                      {"true x", `true \u0000`},
	"shell":                        {"sh -c"},
	"filegroups.<group>":           {"x", "DIR/(", `DIR/\\p{Nope}`, "DIR/a{2,1}", "DIR/(?<n>a)(?<n>b)", "DIR/*.log", "DIR/"},
	"hostNames":                    {"SEARCH,", "SEARCH,SEARCH", "http://SEARCH/", "ftp://SEARCH", ",", "127.0.0.1:65536"},
	"ssl":                          {"false", "x"}, // the peers speak no TLS
	"zookeeperQuorum":              badQuorums,
	"async.hbase.zookeeper.quorum": badQuorums,
	"timeout":                      {"x", "0", "60000", "2147483648"},
	"schemaURL":                    {"hdfs://127.0.0.1/schema.avsc", "http://127.0.0.1:PORT/schema.avsc"},
	"hdfs.path":                    {"file://DIR/%", "file://DIR/%{", "file://DIR/%[nope]", "file://DIR/%Y/../%q", "file://DIR/" + strings.Repeat("x", 300), `file://DIR/\u0000`},
}

func boundaryValues(p *kinds.Property) []string {
	if own, ok := walkValues[p.Name]; ok {
		return own
	}
	switch p.Type {
	case kinds.Int, kinds.Long, kinds.Duration:
		all := []string{"x", "99999999999999999999"}
		for _, n := range []int64{p.Min - 1, p.Min, 0, 1, p.Max, p.Max + 1} {
			if p.Unit == "ms" && strings.HasSuffix(strings.ToLower(p.Name), "timeout") && n > 0 && n < 1000 {
				continue // whether a peer answers so soon is luck
			}
			all = append(all, strconv.FormatInt(n, 10))
		}
		return slices.Compact(slices.Sorted(slices.Values(all)))
	case kinds.Bool:
		return []string{"TRUE", "false", "x"}
	case kinds.Enum:
		return append([]string{"x", strings.ToUpper(p.Values[0]), strings.ToLower(p.Values[len(p.Values)-1])}, p.Values...)
	case kinds.Charset:
		return []string{"x", "UTF-16", "UTF-32LE", "latin1", "GBK"}
	case kinds.Regex:
		return []string{"(", `\\p{Nope}`, "(?<=a+)b", "a{2,1}", "(?<n>a)(?<n>b)", "()"}
	case kinds.Class:
		return []string{"x"}
	case kinds.Path:
		return []string{"DIR/" + strings.Repeat("x", 300), `DIR/\u0000`}
	}
	return []string{"x", "c c", "a/b", "../x", "%", "$1", `a\u0000b`, `a\nb`, strings.Repeat("x", 300)}
}

var placeholder = regexp.MustCompile(`<[a-z]+>|\*`)

// What validation lets pass has to start, and to deliver. Kafka's kinds and the log
// channel need a broker, sql a database, journald a journal; they are tried where there is one. file_roll takes no Parquet.
func TestWhatValidatesStartsForEveryKindAndProperty(t *testing.T) {
	tier.Long(t)
	w := newWalk(t)
	tried := 0
	for _, category := range slices.Sorted(maps.Keys(walkPlaces)) {
		for _, kind := range kinds.All(category) {
			if kind.Support == kinds.Missing || kind.Name == "kafka" || kind.Name == "sql" || kind.Name == "journald" || kind.Name == "log" || kind.Name == "topic" || kind.Name == "parquet" {
				continue
			}
			place, name := walkPlaces[category], string(category)+" "+kind.Name
			if category == kinds.Sink && !kind.Has(kinds.Local) && walkNeeds[name] == "" {
				t.Logf("%s is not tried: walkNeeds has no peer for it", name)
				continue
			}
			conf := map[string]string{}
			setAll(conf, "", walkBase)
			setAll(conf, "", place.around)
			setAll(conf, place.prefix, walkNeeds[name])
			conf[place.key] = kind.Name
			if name == "processor default" {
				conf["sinkgroups.g.sinks"] = "k"
			}
			if !w.try(name, conf) {
				t.Errorf("%s is refused as it is: complete walkNeeds", name)
			}
			for i := range kind.Properties {
				p := &kind.Properties[i]
				if p.Support == kinds.Ignored || p.Name == "type" {
					continue
				}
				for _, value := range boundaryValues(p) {
					if tried++; tier.Sample() && tried%16 != 0 {
						continue
					}
					changed, property := maps.Clone(conf), placeholder.ReplaceAllString(p.Name, "x")
					changed[place.prefix+property] = value
					w.try(fmt.Sprintf("%s: %s = %.40s", name, property, value), changed)
				}
			}
		}
	}
}

func TestWhatValidatesStartsWhateverIsCombined(t *testing.T) {
	tier.Long(t)
	w := newWalk(t)
	port := closedPort(t)
	two := func(first, second string) string {
		return strings.ReplaceAll("sources=r,s sources.s.channels=c "+strings.ReplaceAll(first, "@", "sources.r.")+" "+strings.ReplaceAll(second, "@", "sources.s."), "FREE", port)
	}
	const netcat = "@type=netcat @bind=127.0.0.1 @port=FREE"
	for _, more := range []string{
		"channels.d.type=spillablememory channels.d.memoryCapacity=0 channels.d.overflowCapacity=0",
		"channels.d.type=log channels.d.replicas=0",
		"channels.d.byteCapacity=9223372036854775807",
		"sinkgroups=l sinkgroups.l.sinks=k sinkgroups.l.processor.type=failover",
		"sinkgroups=g sinkgroups.g.sinks=k,k sinkgroups.g.processor.type=failover",
		"sources.r.channels=c,c",
		"sources.r.selector.optional=c,d",
		two(netcat, "@type=avro @bind=127.0.0.1 @port=FREE"),
		two(netcat, "@type=thrift @bind=localhost @port=0FREE"),
		two(netcat, "@type=multiport_syslogtcp @host=127.0.0.1 @ports=0,FREE"),
		two("@type=netcatudp @bind=127.0.0.1 @port=FREE", "@type=syslogudp @host=127.0.0.1 @port=FREE"),
	} {
		conf := map[string]string{}
		setAll(conf, "", walkBase)
		setAll(conf, "", more)
		w.try(more, conf)
	}
}

func setAll(conf map[string]string, prefix, pairs string) {
	for _, pair := range strings.Fields(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		conf[prefix+key] = strings.ReplaceAll(value, ",", " ")
	}
}

// walk runs agents one after the other on one node.
type walk struct {
	t      *testing.T
	node   *channeltest.Node
	dir    string
	port   string
	hbase  *hbasetest.Cluster
	search *httptest.Server
	agents int
}

func newWalk(t *testing.T) *walk {
	peer := listen(t)
	w := &walk{t: t, node: channeltest.Open(t, t.TempDir()), dir: t.TempDir(), hbase: hbasetest.Start(t)}
	w.search = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		_, _ = rw.Write([]byte(`{"version":{"number":"8.17.4"}}`))
	}))
	t.Cleanup(func() { w.node.Close(); _ = peer.Close(); w.search.Close() })
	_, w.port, _ = net.SplitHostPort(peer.Addr().String())
	return w
}

// validated is the agent of conf, or nil if validation finds an error.
func (w *walk) validated(conf map[string]string) *topologies.Agent {
	w.agents++
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		w.t.Fatal(err)
	}
	var text strings.Builder
	for key, value := range conf {
		fmt.Fprintf(&text, "a%d.%s = %s\n", w.agents, key, strings.NewReplacer("DIR", dir, "PORT", w.port, "ZOOKEEPER", w.hbase.ZooKeeper, "SEARCH", w.search.Listener.Addr().String()).Replace(value))
	}
	topology, faults, err := load.Read([]flume.File{{Name: "a.conf", Data: []byte(text.String())}}, load.Options{})
	if err != nil {
		w.t.Fatal(err)
	}
	faults = append(faults, builtIn.Check(topology, faults)...)
	if len(topology.Agents) == 0 || topologies.Failed(faults, topology.Agents[0].Name) {
		return nil
	}
	return &topology.Agents[0]
}

func (w *walk) start(a *topologies.Agent) (*agent.Agent, error) {
	return agent.Start(w.t.Context(), agent.Env{
		Kinds: builtIn,
		Store: w.node.Store, Tree: w.node.Tree, Log: slog.New(slog.DiscardHandler), Dir: w.node.Dir, AllowExec: true,
		Fatal: func(err error) { w.t.Error(err) },
	}, a)
}

func (w *walk) stop(g *agent.Agent) {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	g.Stop(ctx)
}

// try says whether conf validates, and fails the test if it then does not work.
func (w *walk) try(what string, conf map[string]string) bool {
	remote := slices.Contains([]string{"avro", "thrift", "http", "otlp", "elasticsearch", "hbase", "hbase2", "asynchbase"}, conf["sinks.k.type"])
	if remote {
		conf["sources.r.channels"] = "d" // the peer does not answer
	}
	a := w.validated(conf)
	if a == nil {
		return false
	}
	g, err := w.start(a)
	if err != nil {
		w.t.Errorf("%s validates, and the agent does not start: %v", what, err)
		return true
	}
	defer w.stop(g)
	w.node.Until(what, func() bool {
		s := g.Report.Status()
		for _, p := range componentsOf(s) {
			if p.State != agent.Running && p.State != agent.Done && (!remote || !strings.HasPrefix(p.Reason, "connecting")) {
				w.t.Errorf("%s validates, and %s is %s: %.200s", what, p.Name, p.State, p.Reason)
				return true
			}
		}
		return conf["sources.r.type"] != "seq" || s.Ledger.Received > 0 && s.Ledger.Delivered+s.Ledger.Dropped+s.Ledger.DeadLettered > 0 && (s.Ledger.Held == 0 || s.Ledger.Received > 3)
	})
	return true
}

func componentsOf(s agent.Status) (components []agent.Part) {
	for _, p := range s.Sources {
		components = append(components, p.Part)
	}
	for _, p := range s.Channels {
		components = append(components, p.Part)
	}
	for _, p := range s.Sinks {
		components = append(components, p.Part)
	}
	return components
}
