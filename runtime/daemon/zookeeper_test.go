package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/discovery"
)

func TestADiscoveredClusterIsAsProtectedAsTheInterBrokerListener(t *testing.T) {
	const entry = "KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=org.apache.kafka.common.security.plain.PlainLoginModule required user_a=\"b\""
	for variable, refusal := range map[string]string{
		entry + ` username="a" password="b";`: "",
		entry + ";":                           "--cluster-key",
		"KAFKA_ZOOKEEPER_SET_ACL=true":        "KAFKA_CONTROLLER_QUORUM_VOTERS",
	} {
		c, _, err := config.Read(config.Input{Environ: []string{
			"SLUICE_KAFKA_ENV=true", "KAFKA_ZOOKEEPER_CONNECT=zk", "KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://k:9092",
			"KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN", variable,
		}})
		if err != nil {
			t.Fatal(err)
		}
		member, err := withNodePort(c)
		if !member.Cluster.Authenticated() || (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("%s: got %+v, %v; want authentication, and the refusal %q", variable, member.Cluster, err, refusal)
		}
	}
}

func TestAnEmptyVoterWaitsForTheBrokersThatJoinedLater(t *testing.T) {
	cluster := discovery.Cluster{Voters: []int32{1}, Address: "a:1", Others: []string{"b:1", "c:1"}}
	for name, want := range map[string]string{"n1": "[n1] 3 [nats://b:1 nats://c:1]", "n2": "[] 0 [nats://b:1 nats://c:1]"} {
		c := placedIn(cluster, config.Node{Name: name}).Cluster
		if got := fmt.Sprint(c.Bootstrap, c.Expect, c.Routes); got != want {
			t.Errorf("%s: bootstrap, expect and routes are %s, want %s", name, got, want)
		}
	}
}
