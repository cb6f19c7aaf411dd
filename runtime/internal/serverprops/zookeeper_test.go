package serverprops

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/discovery"
)

func TestTheNodePortFollowsTheInterBrokerListener(t *testing.T) {
	r, _, said := container(t, "KAFKA_ZOOKEEPER_CONNECT=zk\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://out:10092,SASL_SSL://k:9092\nKAFKA_ZOOKEEPER_SET_ACL=true\n"+
		"KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SASL_SSL\nKAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN", nil)
	want := Discovery{
		Broker:   discovery.Broker{Listen: ":11092", Host: "k", TLS: true, Listeners: "SASL_SSL://k:9092,PLAINTEXT://out:10092"},
		Keystore: "SASL_SSL", Login: Login{"SASL_SSL", "PLAIN"}, NeedsACLs: true,
	}
	if r.Err() != nil || r.Discovery != want {
		t.Errorf("got %+v, want %+v\n%s", r.Discovery, want, said)
	}
}

func TestALoneBrokerOpensNoNodePortWithoutASignOfOthers(t *testing.T) {
	const numbered = "KAFKA_ADVERTISED_HOST_NAME=kafka1\n"
	for variables, want := range map[string]bool{
		"KAFKA_ADVERTISED_HOST_NAME=10.0.0.1": false,
		numbered:                              false,
		numbered + "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1": false,
		"KAFKA_DEFAULT_REPLICATION_FACTOR=2":                  true,
	} {
		if r, _, _ := container(t, "KAFKA_ZOOKEEPER_CONNECT=zk\n"+variables, nil); r.Err() != nil || r.Discovery.OpensPort != want {
			t.Errorf("%q: opens it: %t, %v; want %t", variables, r.Discovery.OpensPort, r.Err(), want)
		}
	}
}

func TestConvertedFilesFormOneCluster(t *testing.T) {
	dir := t.TempDir()
	var paths []string
	for id, host := range []string{"a", "a", "b", "c"} {
		name := fmt.Sprint(id, ".properties")
		put(t, dir, words{name: fmt.Sprintf("# kept\r\nbroker.id=%d\r\nzookeeper.connect=z1:2181,\\\r\n  z2:2181\r\nlisteners=IN://:909%d\r\nadvertised.listeners=IN://%s:909%[2]d\r\n"+
			"listener.security.protocol.map=IN:SASL_SSL\r\ninter.broker.listener.name=IN\r\nsasl.mechanism.inter.broker.protocol=PLAIN\r\n"+
			"listener.name.in.plain.sasl.jaas.config=M required password=\"hunter2\\\\\";", id+1, id+2, host)})
		paths = append(paths, filepath.Join(dir, name))
	}
	files, err := Convert(paths)
	if err != nil {
		t.Fatal(err)
	}
	const login = "listener.name.controller.plain.sasl.jaas.config"
	for i, want := range []string{"nats://a:9095,nats://b:9093", "nats://a:9094,nats://b:9093", "nats://a:9094,nats://a:9095", "nats://a:9094,nats://a:9095,nats://b:9093"} {
		f := files[i]
		put(t, dir, words{f.Name: string(f.Text)})
		r, err := Read(Input{Path: filepath.Join(dir, f.Name)})
		if err != nil {
			t.Fatalf("%v in\n%s", err, f.Text)
		}
		if r.Settings["routes"].Value != want || r.Keystore != "CONTROLLER" || r.Login.Key() != login || r.Configs[login] != `M required password="hunter2\";` || r.Line(zooKeeperKey) != nil {
			t.Errorf("routes %v, keystore %q, login %v; want %s and the inter-broker listener's security, in\n%s", r.Settings["routes"], r.Keystore, r.Login, want, f.Text)
		}
		changes := strings.Join(f.Changes, "\n")
		if !strings.HasPrefix(string(f.Text), "# kept\n") || !strings.Contains(changes, "removed broker.id, zookeeper.connect") || strings.Contains(changes, "hunter2") {
			t.Errorf("want the comment kept, the removed keys named and no secret:\n%s\n%s", changes, f.Text)
		}
	}
	for text, want := range (words{
		"broker.id=1\nzookeeper.connect=z2:2181\nhost.name=d":       "both broker 1",
		"broker.id=9\nzookeeper.connect=z2:2181/other\nhost.name=d": "one cluster at a time",
		"broker.id=9\nzookeeper.connect=z2:2181":                    "set advertised.listeners",
		"node.id=9\nprocess.roles=broker":                           "runs as it is",
	}) {
		put(t, dir, words{"odd": text})
		if _, err := Convert([]string{paths[0], filepath.Join(dir, "odd")}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
