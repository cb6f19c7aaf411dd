//go:build long

package standin

import (
	"context"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies/examples"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// standinStart starts stand-ins for a file with the given text.
func standinStart(t *testing.T, name, text string, o Options) (*Topology, error) {
	t.Helper()
	o.Paths, o.Dir = []string{filepath.Join(t.TempDir(), name)}, t.TempDir()
	if err := os.WriteFile(o.Paths[0], []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	top, err := Start(o)
	if err == nil {
		t.Cleanup(func() {
			if err := top.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	return top, err
}

func standinMustStart(t *testing.T, name, text string, o Options) *Topology {
	t.Helper()
	top, err := standinStart(t, name, text, o)
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// standinAgent is an agent with a source r, a memory channel c and a sink k. Their
// properties are separated by "; ".
func standinAgent(name, source, sink string) string {
	text := "@.sources = r\n@.channels = c\n@.sinks = k\n@.channels.c.type = memory\n@.sources.r.channels = c\n@.sinks.k.channel = c\n"
	text = strings.ReplaceAll(text, "@", name)
	for prefix, properties := range map[string]string{".sources.r.": source, ".sinks.k.": sink} {
		for property := range strings.SplitSeq(properties, "; ") {
			text += name + prefix + property + "\n"
		}
	}
	return text
}

func standinFile(t *testing.T, top *Topology) string {
	t.Helper()
	text, err := os.ReadFile(top.File)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// standinListener is a port of this test that accepts nothing.
func standinListener(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestStandinExamplesNameOnlyLoopbackAndScratch(t *testing.T) {
	tier.Medium(t)
	names, err := fs.Glob(examples.Files, "*")
	if err != nil || len(names) < 30 {
		t.Fatalf("%d examples, %v", len(names), err)
	}
	address := regexp.MustCompile(`^(bind|host|hostname|hostNames|endpoint|kafka\.bootstrap\.servers)$`)
	local := regexp.MustCompile(`^(http://)?127\.0\.0\.1(:\d+)?$`)
	o := Options{Nodes: []string{"n1"}, Brokers: []string{standinListener(t).Addr().String()},
		Input: Input{Sys: map[string]string{"demo.dir": "/demo"}, Env: map[string]string{"OTLP_TOKEN": "t", "DB_PASSWORD": "p"}}}
	for _, name := range names {
		text, err := examples.Files.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(name, ".test.") || strings.Contains(name, "_test.") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			top := standinMustStart(t, name, string(text), o)
			rewritten, err := Load(Input{Paths: []string{top.File}})
			if err != nil {
				t.Fatal(err)
			}
			if len(top.Sources) == 0 || len(top.Sinks) == 0 || len(top.Sources[0].Sinks) == 0 {
				t.Errorf("%d sources, %d sinks, or no way between them", len(top.Sources), len(top.Sinks))
			}
			scratch := filepath.Dir(top.File) + "/"
			for _, a := range rewritten.Agents {
				for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
					for property, v := range c.Settings.Values() {
						p, known := c.Kind.Property(property)
						value := strings.TrimPrefix(v.Text, "file://")
						isPath := known && p.Type == kinds.Path || strings.HasPrefix(value, "/") || strings.HasPrefix(value, "~")
						switch {
						case address.MatchString(property) || strings.Contains(value, "://"):
							if !local.MatchString(value) {
								t.Errorf("%s: %s = %s is not on loopback", c.Name, property, value)
							}
						case isPath && !strings.HasPrefix(value, scratch):
							t.Errorf("%s: %s = %s is outside the scratch directory", c.Name, property, value)
						}
					}
				}
			}
		})
	}
}

func TestStandinUsesNoSecrets(t *testing.T) {
	dir := t.TempDir()
	secret, ran, script := filepath.Join(dir, "secret"), filepath.Join(dir, "ran"), filepath.Join(dir, "filter.sh")
	for name, text := range map[string]string{secret: "hunter2", script: "#!/bin/sh\ntouch " + ran + "\necho hunter2\n"} {
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	for name, text := range map[string]string{
		"a.conf": standinAgent("a", "type = seq; interceptors = i j; interceptors.i.type = static; interceptors.i.value = ${f['k']}${env:AWS_SECRET_ACCESS_KEY}; "+
			"interceptors.j.type = redact; interceptors.j.find = email; interceptors.j.mode = hash; interceptors.j.hash.keyFile = "+secret,
			"type = hdfs; hdfs.path = s3a://key:hunter2@bucket/x; hdfs.kerberosPrincipal = hunter2; hdfs.kerberosKeytab = "+secret) +
			"a.configfilters = f\na.configfilters.f.type = external\na.configfilters.f.command = " + script + "\n",
		"b.conf": standinAgent("a", "type = seq", "type = kafka; kafka.bootstrap.servers = prod.invalid:9092; kafka.producer.security.protocol = SSL; "+
			"kafka.producer.ssl.keystore.location = "+secret+"; kafka.producer.ssl.keystore.password = hunter2"),
		"c.yaml": "version: 1\nagents: {a: {channels: {c: {type: memory}}, sinks: {k: {type: logger, channel: c}},\n" +
			"  sources: {r: {type: seq, channels: [c], interceptors: {i: {type: static, value: '${file:" + secret + "}'}}}}}}",
	} {
		top := standinMustStart(t, name, text, Options{})
		all := standinFile(t, top) + strings.Join(top.Environ, " ")
		for _, r := range top.Replacements {
			all += r.String()
		}
		if strings.Contains(all, "hunter2") || strings.Contains(standinFile(t, top), secret) {
			t.Errorf("%s: a secret got through:\n%s", name, all)
		}
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("the command of a config filter ran")
	}
}

func TestStandinRefusesWithPlaceAndNextStep(t *testing.T) {
	java := standinAgent("a", "type = seq; interceptors = i; interceptors.i.type = com.example.Lookup$Builder; interceptors.i.db = orders", "type = logger")
	for _, c := range []struct{ text, want string }{
		{java, `a.conf:\d+:\d+: source a.r: the interceptor com.example.Lookup\$Builder is your own code.*--allow-java`},
		{standinAgent("a", "type = seq", "type = hdfs; hdfs.path = /logs; hdfs.filePrefix = ../../x"), `a.conf:\d+:\d+: sink a.k: hdfs.filePrefix has "\.\."`},
		{standinAgent("a", "type = seq", "type = file_roll; sink.directory = /logs; sink.pathManager.prefix = ../x"), `sink.pathManager.prefix has "\.\."`},
		{strings.Replace(standinAgent("a", "type = seq", "type = logger"), "= memory", "= com.example.Channel", 1), `a.conf:4:\d+: channel a.c: .*no stand-in`},
		{standinAgent("a", "type = seq", "type = org.apache.flume.sink.kafka.KafkaSnk"), `did you mean`},
		{standinAgent("a", "type = netcat; bind = 0.0.0.0; port = ${env:PORT}", "type = logger"), `under env: in the test file`},
	} {
		if _, err := standinStart(t, "a.conf", c.text, Options{}); err == nil || !regexp.MustCompile(c.want).MatchString(err.Error()) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
	top := standinMustStart(t, "a.conf", java, Options{AllowJava: true})
	said := slices.ContainsFunc(top.Replacements, func(r Replacement) bool { return strings.Contains(r.With, "your own code") })
	if !said || !strings.Contains(standinFile(t, top), "interceptors.i.db: orders") {
		t.Errorf("with AllowJava: %v\n%s", top.Replacements, standinFile(t, top))
	}
}

func TestStandinNamesTheInstancesOfASink(t *testing.T) {
	top := standinMustStart(t, "a.yaml", `version: 1
agents:
  a:
    sources: {r: {type: seq, channels: [c]}}
    channels: {c: {type: memory}}
    sinks: {k: {type: logger, channel: c, instances: 3}}
`, Options{})
	if len(top.Sinks) != 1 || !slices.Equal(top.Sinks[0].Instances, []string{"k-2", "k-3"}) {
		t.Errorf("%d sinks, the first with the instances %v", len(top.Sinks), top.Sinks[0].Instances)
	}
}

func TestStandinConnectsTiersWithoutLoops(t *testing.T) {
	const relay = "type = avro; bind = 0.0.0.0; port = 4141"
	top := standinMustStart(t, "a.conf", standinAgent("web", "type = seq", "type = avro; hostname = two.invalid; port = 4141")+
		standinAgent("one", relay, "type = logger")+standinAgent("two", relay, "type = avro; hostname = far.invalid; port = 4141"), Options{})
	if got := top.Sinks[0].Next; len(got) != 1 || got[0].Agent != "two" {
		t.Errorf("web sends to %v, want agent two", got)
	}
	if got := top.Sources[0].Sinks; len(got) != 1 || got[0].Agent != "one" {
		t.Errorf("web's events end at %v, want agent one", got)
	}
	top = standinMustStart(t, "a.conf", standinAgent("a", relay, "type = avro; hostname = far.invalid; port = 4141"), Options{})
	if len(top.Sinks[0].Next) != 0 {
		t.Error("a relay sends to itself")
	}
}

func TestStandinTellsOwnClusterFromOthers(t *testing.T) {
	own := standinListener(t).Addr().String()
	for servers, want := range map[string]bool{"localhost:9092": true, "localhost:9093": false, "far.invalid:9092": false} {
		top := standinMustStart(t, "a.conf", standinAgent("a", "type = seq", "type = kafka; kafka.bootstrap.servers = "+servers), Options{Brokers: []string{own}})
		if text := standinFile(t, top); strings.Contains(text, own) != want || strings.Contains(text, ":9092") {
			t.Errorf("%s:\n%s", servers, text)
		}
	}
}

func TestStandinSourceTellsWhatTheSenderKnows(t *testing.T) {
	top := standinMustStart(t, "a.conf", standinAgent("a", "type = netcat; bind = 0.0.0.0; port = 1", "type = logger"), Options{})
	source, events := top.Sources[0], []Event{{Body: "a"}, {Body: "b"}, {Body: "c"}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if got, err := source.Send(ctx, events); err == nil || !slices.Equal(got, []Outcome{Refused, Refused, Refused}) {
		t.Errorf("without a listener: %v, %v", got, err)
	}
	l, err := net.Listen("tcp", source.producer.(*lineProducer).address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	go func() {
		for _, answers := range []string{"OK\nFAILED: full\n", "OK\nOK\nOK\n"} {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 64))
			_, _ = conn.Write([]byte(answers))
			_ = conn.Close()
		}
	}()
	for _, want := range [][]Outcome{{Acknowledged, Refused, Unknown}, {Acknowledged, Acknowledged, Acknowledged}} {
		if got, err := source.Send(ctx, events); !slices.Equal(got, want) || (err == nil) != (want[2] == Acknowledged) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	if err := source.Check(Event{Headers: map[string]string{"level": "x"}}); err == nil {
		t.Error("netcat took a header")
	}
}

func TestStandinFilesCountOnlyWhatTheyHoldInTheEnd(t *testing.T) {
	top := standinMustStart(t, "a.conf", standinAgent("a", "type = seq", "type = hdfs; hdfs.path = hdfs://nn/logs; hdfs.fileType = DataStream"), Options{})
	dir := filepath.Join(top.Sinks[0].collector.(*fileWatcher).root, "logs")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	step := func(err error, want string) {
		t.Helper()
		arrivals, failure := top.Sinks[0].Arrivals()
		got := ""
		for _, a := range arrivals {
			got += a.Body
		}
		if err != nil || failure != nil || got != want {
			t.Fatalf("got %q, want %q (%v, %v)", got, want, err, failure)
		}
	}
	first, second := filepath.Join(dir, "f.1700000000009"), filepath.Join(dir, "f.1700000000010")
	step(os.WriteFile(first+".tmp", []byte("a\nb\ntorn"), 0o600), "ab")
	step(os.WriteFile(second+".tmp", []byte("c\n"), 0o600), "abc")
	step(os.Truncate(first+".tmp", 2), "ac")
	step(os.WriteFile(first+".tmp", []byte("a\nB\n"), 0o600), "aBc")
	step(os.Rename(first+".tmp", first), "aBc")
	step(os.Remove(second+".tmp"), "aB")
}
