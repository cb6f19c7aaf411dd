package config_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/config"
)

func write(t *testing.T, text string) string {
	t.Helper()
	return writeFile(t, "sluice.yaml", text)
}

func TestAFlagBeatsTheEnvironmentBeatsTheFileBeatsTheDefault(t *testing.T) {
	file := write(t, "node: f\nhttp: f:1\ndrain: 3s\n")
	n, origins, err := config.Read(config.Input{
		File:    file,
		Environ: []string{"SLUICE_NODE=e", "SLUICE_HTTP=e:1", "PATH=/bin"},
		Flags:   map[string]string{"node": "g"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if n.Name != "g" || n.HTTP != "e:1" || n.Drain != 3*time.Second || n.Flush != "always" {
		t.Errorf("got %+v, want node from the flag, http from the environment, drain from the file, flush by default", n)
	}
	from := map[string]string{}
	for _, o := range origins {
		from[o.Name] = o.From
	}
	want := map[string]string{"node": "flag", "http": "SLUICE_HTTP", "drain": file, "flush": "default"}
	for name, w := range want {
		if from[name] != w {
			t.Errorf("origin of %s: got %q, want %q", name, from[name], w)
		}
	}
}

func TestASettingThatCannotBeReadIsRefusedWithItsPlace(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"unknown", "node: n1\nnoode: x\n", `:2: unknown setting "noode"`},
		{"twice", "node: n1\nnode: n2\n", ":2: node is set twice"},
		{"list", "node: [a]\n", ":1: node: want one value"},
		{"no mapping", "- a\n", ":1: want lines of"},
		{"number", "store-min-free: much\n", `"much" is not a number of bytes`},
		{"negative", "store-min-free: -1\n", "not a number of bytes"},
		{"bool", "allow-exec: perhaps\n", "neither true nor false"},
		{"duration", "drain: 7\n", "not a duration"},
		{"flush", "flush: interval:0s\n", "not a flush policy"},
		{"config of brokers", "broker-configs: log.retention.hours=x\n", "whole number"},
		{"config with a setting of its own", "broker-configs: num.partitions=3\n", "is the setting num-partitions"},
		{"level", "log-level: loud\n", "not a log level"},
		{"partitions", "num-partitions: 0\n", "not a number from 1 to 10000"},
		{"broker", "broker-id: -1\n", "not a broker id"},
		{"advertise", "kafka-advertise: localhost\n", "is not HOST:PORT"},
		{"anywhere", "kafka-advertise: 0.0.0.0:9092\n", "not an address that clients can connect to"},
		{"advertised port", "kafka-advertise: localhost:0\n", "has no port"},
		{"no YAML", "a: b: c\n", "sluice.yaml"},
		{"large", strings.Repeat("#", 1<<20+1), "more than"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, _, err := config.Read(config.Input{File: write(t, c.text)}); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got error %v, want one with %q", err, c.want)
			}
		})
	}
}

func TestAnEmptyFileSaysNothing(t *testing.T) {
	if _, _, err := config.Read(config.Input{File: write(t, "")}); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

func TestABrokersNumberIsThatOfItsName(t *testing.T) {
	for _, c := range []struct {
		name string
		set  int32
		want int32
	}{{"n1", 0, 1}, {"n5", 0, 5}, {"n5", 7, 7}, {"alone", 0, 1}, {"n0", 0, 1}, {"node-12", 0, 12}, {"n99999999999", 0, 1}} {
		n := config.Node{Name: c.name, Kafka: config.Kafka{Node: c.set}}
		if got := n.BrokerID(); got != c.want {
			t.Errorf("node %q with broker-id %d is broker %d, want %d", c.name, c.set, got, c.want)
		}
	}
}

func TestANodeOfAClusterSaysWhereItMeetsTheOthers(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"three", "node: n2\ncluster: 127.0.0.1:6222\nroutes: nats://a:6222, b:6222\nbootstrap: n1,n2,n3\n", ""},
		{"a fourth", "node: n4\ncluster: 127.0.0.1:6222\nroutes: a:6222\n", ""},
		{"external", "node: n1\nnats-url: nats://a:4222\nbootstrap: n1,n2,n3\n", ""},
		{"by number", "node: east\nbroker-id: 4\ncluster: 127.0.0.1:6222\nroutes: a:6222\n", ""},
		{"direct on any port", "node: n4\ncluster: 127.0.0.1:6222\nroutes: a:6222\ncluster-direct: any\n", ""},
		{"direct on a port", "node: n4\ncluster: 127.0.0.1:6222\nroutes: a:6222\ncluster-direct: 6223\n", ""},
		{"direct off", "node: n4\ncluster: 127.0.0.1:6222\nroutes: a:6222\ncluster-direct: off\n", ""},
		{"direct misspelt", "node: n4\ncluster: 127.0.0.1:6222\nroutes: a:6222\ncluster-direct: of\n", "neither on nor off"},
		{"nowhere", "node: n1\nbootstrap: n1,n2,n3\n", "need either cluster"},
		{"both", "node: n1\ncluster: 127.0.0.1:1\nnats-url: nats://a:4222\n", "not both"},
		{"with nobody", "node: n1\ncluster: 127.0.0.1:6222\n", "needs bootstrap"},
		{"no number", "node: east\ncluster: 127.0.0.1:6222\nroutes: a:6222\n", "needs a broker id"},
		{"two numbers", "node: n1\nbroker-id: 2\ncluster: 127.0.0.1:6222\nbootstrap: n1,n2\n", "by broker-id"},
		{"one number twice", "node: n1\ncluster: 127.0.0.1:6222\nbootstrap: n1,m1\n", "both node 1"},
		{"a founder without number", "node: n1\ncluster: 127.0.0.1:6222\nbootstrap: n1,east\n", `"east" must end in a broker id`},
		{"only another", "node: n1\ncluster: 127.0.0.1:6222\nroutes: a:6222\nbootstrap: n2\n", "names only n2"},
		{"bad route", "node: n1\ncluster: 127.0.0.1:6222\nroutes: nats://a\n", "is not nats://HOST:PORT"},
		{"half of TLS", "node: n1\ncluster: 127.0.0.1:6222\nroutes: a:6222\ncluster-cert: c.pem\n", "go together"},
		{"told nowhere", "node: n1\ncluster: 0.0.0.0:6222\ncluster-advertise: 0.0.0.0:6222\nroutes: a:6222\n", "not an address that"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, _, err := config.Read(config.Input{File: write(t, c.text)})
			switch {
			case c.want == "" && (err != nil || !n.Cluster.On()):
				t.Errorf("got %v and a cluster %v, want a node of a cluster", err, n.Cluster.On())
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got error %v, want one with %q", err, c.want)
			}
		})
	}
	n, _, err := config.Read(config.Input{File: write(t, "node: n2\ncluster: 127.0.0.1:6222\nroutes: a:1, nats://b:2\nbootstrap: n1, n2,n10\n")})
	if err != nil {
		t.Fatal(err)
	}
	if got := n.Cluster.Founders(); !slices.Equal(got, []int32{1, 2, 10}) {
		t.Errorf("founders %v, want 1 2 10", got)
	}
	if got := n.Cluster.Routes; !slices.Equal(got, []string{"nats://a:1", "nats://b:2"}) {
		t.Errorf("routes %v", got)
	}
	if alone, _, err := config.Read(config.Input{}); err != nil || alone.Cluster.On() {
		t.Errorf("without any setting: %v, a cluster %v; want a node alone", err, alone.Cluster.On())
	}
}

func TestSeveralListenersHaveNamesAndAreToldByThem(t *testing.T) {
	n, _, err := config.Read(config.Input{File: write(t, "kafka: inside=0.0.0.0:9092,outside=0.0.0.0:19092\nkafka-advertise: outside=127.0.0.1:19092\n")})
	if err != nil {
		t.Fatal(err)
	}
	got, err := n.Kafka.Listeners()
	want := []config.Listener{{Name: "inside", Listen: "0.0.0.0:9092", Protocol: "PLAINTEXT"}, {Name: "outside", Listen: "0.0.0.0:19092", Advertise: "127.0.0.1:19092", Protocol: "PLAINTEXT"}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for _, c := range []struct{ text, want string }{
		{"kafka: 0.0.0.0:9092,0.0.0.0:19092\n", "need distinct names"},
		{"kafka: a=0.0.0.0:9092,a=0.0.0.0:19092\n", "need distinct names"},
		{"kafka: a=0.0.0.0\n", "is not HOST:PORT"},
		{"kafka: a=0.0.0.0:9092\nkafka-advertise: b=x:1\n", `no listener "b"`},
		{"kafka: a=0.0.0.0:9092\nkafka-advertise: x:1\n", "has none"},
	} {
		if _, _, err := config.Read(config.Input{File: write(t, c.text)}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got error %v, want one with %q", c.text, err, c.want)
		}
	}
}
