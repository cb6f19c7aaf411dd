package daemon_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	sinkapi "github.com/sluicehq/sluice/actors/sink/api"
	sourceapi "github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func allKinds(events chan<- string) []kinds.Kind {
	return []kinds.Kind{wordsKind, upperKind, chanKind(events)}
}

const yamlConf = `version: 1
agents:
  a1:
    sources:
      r1:
        type: words
        text: [one, two]
        channels: [c1]
        interceptors: {i1: {type: upper}}
    channels:
      c1: {type: file}
    sinks:
      k1: {type: chan, channel: c1}
`

func TestMistakesWithCustomKindsAreReportedWithPlaceAndHint(t *testing.T) {
	for _, c := range []struct{ file, old, typo, want string }{
		{"f.conf", "com.example.WordSource", "com.example.WordSorce", `; did you mean "com.example.WordSource"?`},
		{"f.conf", "= upper", "= uper", `f.conf:9:38: error[SL0125]: source "r1": there is no interceptor "uper"; did you mean "upper"?`},
		{"f.conf", "k1.prefix", "k1.prefx", `f.conf:15:13: warning[SL0104]: unknown property "prefx" for sink "k1" (type chan); did you mean "prefix"?`},
		{"f.conf", "a1.sources.r1.text", "#", `f.conf:6:22: error[SL0302]: source "r1" (type words) needs text; the words to emit`},
		{"f.conf", "= chan\n", "= com.example.WordSource\n", `"com.example.WordSource" is a source`},
		{"f.yaml", "type: chan", "type: chann", `f.yaml:13:18: error[SL0125]: sink "k1": there is no sink "chann"; did you mean "chan"?`},
		{"f.yaml", "type: upper", "type: uper", `f.yaml:9:35: error[SL0125]: source "r1": there is no interceptor "uper"; did you mean "upper"?`},
		{"f.yaml", "text:", "txt:", `f.yaml:7:9: error[SL0104]: unknown property "txt" for source "r1" (type words); did you mean "text"?`},
	} {
		text := map[string]string{"f.conf": flumeConf, "f.yaml": yamlConf}[c.file]
		_, faults := daemon.Load(inline(c.file, strings.Replace(text, c.old, c.typo, 1)), daemon.LoadOptions{Kinds: allKinds(nil)})
		if !strings.Contains(fmt.Sprint(faults), c.want) {
			t.Errorf("%s with %q:\n got %v\nwant %s", c.file, c.typo, faults, c.want)
		}
	}
}

func TestAnInvalidKindIsRefusedBeforeAnythingIsCreated(t *testing.T) {
	factory := func(topologies.Settings, sinkapi.Env) (sinkapi.Sink, error) { return &chanSink{}, nil }
	sink := func(k kinds.Kind) kinds.Kind { return daemon.SinkKind(k, factory) }
	with := func(p kinds.Property) kinds.Kind { return sink(kinds.Kind{Name: "x", Properties: []kinds.Property{p}}) }
	for want, custom := range map[string][]kinds.Kind{
		`custom sink "HDFS": the name "HDFS" belongs to the built-in sink "hdfs"`: {sink(kinds.Kind{Name: "HDFS"})},
		`belongs to the built-in sink "logger"`:                                   {sink(kinds.Kind{Name: "x", Class: "org.apache.flume.sink.LoggerSink"})},
		`the name "X" is registered twice`:                                        {sink(kinds.Kind{Name: "x"}), sink(kinds.Kind{Name: "y", Aliases: []string{"X"}})},
		`custom source "x": its constructor is nil`:                               {daemon.SourceKind(kinds.Kind{Name: "x"}, nil)},
		`"" is not a valid name`:                                                  {sink(kinds.Kind{})},
		`make it with SourceKind`:                                                 {{Category: kinds.Source, Name: "x", Factory: factory}},
		`only sources, sinks and interceptors`:                                    {{Category: kinds.Channel, Name: "x"}},
		`BatchProperty "n" is not among`:                                          {sink(kinds.Kind{Name: "x", BatchProperty: "n"})},
		`property "channel" is listed twice`:                                      {with(kinds.Property{Name: "channel"})},
		`property "n": the default "many"`:                                        {with(kinds.Property{Name: "n", Type: kinds.Int, Default: "many"})},
		`property "n": its Min (1) is above Max (0)`:                              {with(kinds.Property{Name: "n", Type: kinds.Int, Min: 1})},
		`property "n": a duration needs`:                                          {with(kinds.Property{Name: "n", Type: kinds.Duration})},
		`property "n": an enum needs`:                                             {with(kinds.Property{Name: "n", Type: kinds.Enum})},
	} {
		o := options(t)
		o.Kinds = custom
		if _, err := daemon.Start(t.Context(), o); !errors.Is(err, deploy.ErrBadConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrBadConfig with %s", err, want)
		}
		if _, err := os.Stat(o.Config.Dir); err == nil {
			t.Errorf("%s: the data directory was created", want)
		}
	}
}

func TestAConstructorThatFailsOrPanicsIsAnErrorInTheDefinition(t *testing.T) {
	for want, factory := range map[string]sourceapi.Factory{
		"its constructor panicked: boom": func(topologies.Settings, sourceapi.Env) (sourceapi.Source, error) { panic("boom") },
		"f.yaml:7: error[SL0309]: source a1.r1: text: too short": func(s topologies.Settings, _ sourceapi.Env) (sourceapi.Source, error) {
			s.Fail("text", "too short")
			return nil, s.Err()
		},
	} {
		custom := []kinds.Kind{daemon.SourceKind(wordsKind, factory), upperKind, chanKind(nil)}
		_, faults := daemon.Load(inline("f.yaml", yamlConf), daemon.LoadOptions{Kinds: custom})
		if !topologies.Failed(faults, "") || !strings.Contains(fmt.Sprint(faults), want) {
			t.Errorf("got %v, want an error with %s", faults, want)
		}
	}
}

func TestACustomKindMayReplaceARefusedOneAndConnectToAPort(t *testing.T) {
	jms := daemon.SourceKind(kinds.Kind{Name: "jms", Properties: []kinds.Property{{Name: "host"}, {Name: "port", Required: true}}},
		func(topologies.Settings, sourceapi.Env) (sourceapi.Source, error) { return &wordSource{}, nil })
	const text = `version: 1
agents:
  a1:
    sources:
      r1: {type: jms, host: 'tcp://mq', port: 61616, channels: [c1]}
      r2: {type: jms, host: 'tcp://mq', port: 61616, channels: [c1]}
    channels: {c1: {type: file}}
    sinks: {k1: {type: logger, channel: c1}}
`
	o := daemon.LoadOptions{Kinds: []kinds.Kind{jms}}
	if _, faults := daemon.Load(inline("f.yaml", text), o); len(faults) > 0 {
		t.Errorf("got %v, want no faults", faults)
	}
	if _, faults := daemon.Load(inline("f.yaml", strings.ReplaceAll(text, "port: 61616,", "")), o); !strings.Contains(fmt.Sprint(faults), "needs port") {
		t.Errorf("without the property that has no Meaning: got %v", faults)
	}
}

func TestTwoDaemonsInOneProcessHaveTheirOwnKinds(t *testing.T) {
	events := make(chan string)
	o := options(t)
	o.Kinds = allKinds(events)
	with, without := start(t, o), start(t, options(t))
	def := inline("f.yaml", yamlConf)
	if _, err := api(t, without).Deploy(t.Context(), def); err == nil || !strings.Contains(err.Error(), `there is no source "words"`) {
		t.Errorf("the daemon without kinds: got %v, want an unknown source", err)
	}
	if _, err := api(t, with).Deploy(t.Context(), def); err != nil {
		t.Fatal(err)
	}
	expect(t, events, "ONE", "TWO")
}

func TestAChangedFileRestartsOnlyTheCustomComponentThatChanged(t *testing.T) {
	tier.Medium(t)
	events := make(chan string)
	o := options(t)
	o.Kinds, o.Files = allKinds(events), []string{writeFile(t, "flume.conf", flumeConf)}
	d := start(t, o)
	expect(t, events, "got:HELLO", "got:EMBEDDED", "got:WORLD")
	next := inline("flume.conf", strings.Replace(flumeConf, "world", "world again", 1))
	next.Name = "flume"
	plan, _, err := d.Deployments().Plan(next)
	if err != nil {
		t.Fatal(err)
	}
	changed := slices.DeleteFunc(plan.Changes, func(c topologies.Change) bool { return c.Action == topologies.Keep })
	if len(changed) != 1 || changed[0].Name != "r1" {
		t.Errorf("got the changes %v, want r1 alone", changed)
	}
	if err := os.WriteFile(o.Files[0], []byte(next.Files[0].Text), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, events, "got:AGAIN")
}

// Being lenient must not make a node run the rest, and so consume a channel or skip an
// interceptor.
func TestAStoredTopologyWaitsForAMissingKindAndLosesNothing(t *testing.T) {
	tier.Medium(t)
	events := make(chan string) // unread at first: the events stay in the channel
	o := options(t)
	o.Kinds = allKinds(events)
	d := start(t, o)
	def := inline("flume.conf", flumeConf)
	def.Lenient = true
	if _, err := api(t, d).Deploy(t.Context(), def); err != nil {
		t.Fatal(err)
	}
	until(t, "the channel holds the events", func() bool { return held(d) == 3 })
	if err := stopNow(d); err != nil {
		t.Fatal(err)
	}

	lacking := o
	lacking.Kinds = o.Kinds[:2]
	d = start(t, lacking)
	ready, err := api(t, d).Ready(t.Context())
	for _, want := range []string{"daemon.Options.Kinds", "flume.conf:14:20", `there is no sink "chan"`} {
		if err != nil || ready.Ready || !strings.Contains(fmt.Sprint(ready.Reasons), want) {
			t.Errorf("without the sink: got %+v (%v), want it not ready because of %s", ready, err, want)
		}
	}
	if err := stopNow(d); err != nil {
		t.Fatal(err)
	}

	d = start(t, o)
	expect(t, events, "got:HELLO", "got:EMBEDDED", "got:WORLD")
	until(t, "the channel is empty and the node ready", func() bool { return held(d) == 0 && d.Status().Ready() })
}

func TestClusterNodesRunCustomKindsAndOneWithoutThemSaysSo(t *testing.T) {
	tier.Long(t)
	var nodes []*daemon.Daemon
	events := []chan string{make(chan string), make(chan string)}
	for i := range 3 {
		o := options(t)
		o.Config.Name, o.Config.Cluster = fmt.Sprint("n", i+1), config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}}
		if i > 0 {
			o.Config.Cluster = config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + nodes[0].Node().Cluster.ClusterAddr()}}
		}
		if i < len(events) {
			o.Kinds = allKinds(events[i])
		}
		nodes = append(nodes, start(t, o))
	}
	everywhere := strings.Replace(yamlConf, "  a1:\n", "  a1:\n    placement: every\n", 1)
	if _, err := api(t, nodes[0]).Deploy(t.Context(), inline("f.yaml", everywhere)); err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		expect(t, e, "ONE", "TWO")
	}
	until(t, "n3 reports the missing kinds", func() bool {
		status := nodes[2].Status()
		return !status.Ready() && strings.Contains(fmt.Sprint(status.Reasons()), "custom kinds (interceptor upper, sink chan, source words)")
	})
}
