package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicehq/sluice/internal/kafka/alpn"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

const (
	brokerEndpoints     = 1
	controllerEndpoints = 2
)

// startControllers starts a quorum of nodes with both roles, and returns their controller listeners too.
func startControllers(t *testing.T, count int, more string) (nodes []*daemon.Daemon, addresses []string) {
	t.Helper()
	var voters, files []string
	for i := range count {
		address, err := freeport.Addr()
		if err != nil {
			t.Fatal(err)
		}
		addresses, voters = append(addresses, address), append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	for i, own := range addresses {
		files = append(files, fmt.Sprintf("process.roles=broker,controller\nnode.id=%d\ncontroller.quorum.voters=%s\nlog.dirs=%s\n"+
			"listeners=CLIENTS://127.0.0.1:0,CONTROLLER://%s\ncontroller.listener.names=CONTROLLER\n"+
			"listener.security.protocol.map=CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT\n%s", i+1, strings.Join(voters, ","), t.TempDir(), own, more))
	}
	return startFromProperties(context.WithoutCancel(t.Context()), t, files), addresses
}

func endpointAt(t *testing.T, address string, opts ...kgo.Opt) *kgo.Broker {
	return newKafkaClient(t, append(opts, kgo.SeedBrokers(address))...).SeedBrokers()[0]
}

func describeEndpoints(t *testing.T, at *kgo.Broker, kind int8) (*kmsg.DescribeClusterResponse, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.EndpointType = kind
	response, err := request.RequestWith(t.Context(), at)
	if err == nil && response.ErrorCode != 0 {
		err = fmt.Errorf("%w: %s", kerr.ErrorForCode(response.ErrorCode), nullable.OrEmpty(response.ErrorMessage))
	}
	return response, err
}

func createTopicAt(t *testing.T, at *kgo.Broker) error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1}}
	response, err := request.RequestWith(t.Context(), at)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func TestASoleVoterIsAControllerEndpoint(t *testing.T) {
	nodes, addresses := startControllers(t, 1, "")
	controller, broker := endpointAt(t, addresses[0]), endpointAt(t, nodes[0].Node().KafkaAddr())
	got, err := describeEndpoints(t, controller, controllerEndpoints)
	if err != nil || got.EndpointType != controllerEndpoints || got.ControllerID != 1 || len(got.Brokers) != 1 ||
		fmt.Sprint(got.Brokers[0].Host, ":", got.Brokers[0].Port) != addresses[0] {
		t.Fatalf("got %+v and %v, want the controller at %s", got, err, addresses[0])
	}
	for _, c := range []struct {
		at   *kgo.Broker
		kind int8
		want error
	}{
		{controller, brokerEndpoints, kerr.MismatchedEndpointType},
		{broker, controllerEndpoints, kerr.MismatchedEndpointType},
		{controller, 3, kerr.UnsupportedEndpointType},
		{broker, 3, kerr.UnsupportedEndpointType},
	} {
		if _, err := describeEndpoints(t, c.at, c.kind); !errors.Is(err, c.want) {
			t.Errorf("endpoint type %d: got %v, want %v", c.kind, err, c.want)
		}
	}
	versions, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "a", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(t.Context(), controller)
	if err != nil || len(versions.ApiKeys) == 0 || slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey <= kmsg.Metadata.Int16() }) {
		t.Errorf("got %+v and %v, want neither records nor Metadata", versions, err)
	}
	if err := createTopicAt(t, controller); err != nil {
		t.Error(err)
	}
}

func TestEveryControllerServesAndListsThoseThatAreUp(t *testing.T) {
	tier.Long(t)
	nodes, addresses := startControllers(t, 3, "")
	lists := func(at *kgo.Broker, want int) func() bool {
		return func() bool {
			got, err := describeEndpoints(t, at, controllerEndpoints)
			return err == nil && len(got.Brokers) == want
		}
	}
	for i, address := range addresses {
		at := endpointAt(t, address)
		until(t, "three controllers are listed", lists(at, 3))
		if err := createTopicAt(t, at); i == 0 && err != nil || i > 0 && !errors.Is(err, kerr.TopicAlreadyExists) {
			t.Errorf("controller %d creates a topic: %v", i+1, err)
		}
	}
	_ = stopNow(nodes[0])
	until(t, "two controllers are listed", lists(endpointAt(t, addresses[2]), 2))
	_ = stopNow(nodes[1])
	until(t, "the last controller says what it lacks", func() bool {
		_, err := describeEndpoints(t, endpointAt(t, addresses[2]), controllerEndpoints)
		return errors.Is(err, kerr.UnsupportedEndpointType) && strings.Contains(err.Error(), "no majority")
	})
}

const plainLogins = `sasl.enabled.mechanisms=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";
listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  password="secret" user_admin="secret" user_alice="secret";
`

func TestAControllerListenerHasItsTLSLoginAndACLs(t *testing.T) {
	tier.Medium(t)
	ca := certstest.NewCA(t)
	_, addresses := startControllers(t, 1, plainLogins+"listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL\n"+
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin;User:ANONYMOUS\n"+
		"ssl.keystore.type=PEM\nssl.keystore.location="+ca.Issue("node1").Keystore)
	config := ca.Client()
	config.NextProtos = []string{alpn.Client}
	secure := kgo.DialTLSConfig(config)
	login := func(user, password string) kgo.Opt {
		return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
	}
	for want, opts := range map[string][]kgo.Opt{
		"uses TLS":                     nil,
		"uses TLS; set":                {login("admin", "secret")},
		"needs a login":                {secure},
		"Invalid username or password": {secure, login("admin", "guess")},
		"needs the operation Alter":    {secure, login("alice", "secret")},
	} {
		if _, err := describeEndpoints(t, endpointAt(t, addresses[0], opts...), controllerEndpoints); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := createTopicAt(t, endpointAt(t, addresses[0], secure, kgo.RequestRetries(0))); err == nil {
		t.Error("a topic is created without a login")
	}
	if err := createTopicAt(t, endpointAt(t, addresses[0], secure, login("admin", "secret"))); err != nil {
		t.Error(err)
	}
}

func TestAnOpenControllerListenerBesideALoginServesOnlyHealthChecks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells the user of a connection")
	}
	_, addresses := startControllers(t, 1, plainLogins+"listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n")
	at := endpointAt(t, addresses[0])
	if _, err := describeEndpoints(t, at, controllerEndpoints); err != nil {
		t.Error(err)
	}
	if err := createTopicAt(t, at); err == nil {
		t.Error("a topic is created without a login")
	}
	for _, request := range []kmsg.Request{
		&kmsg.UpdateFeaturesRequest{}, &kmsg.DescribeACLsRequest{}, &kmsg.ListPartitionReassignmentsRequest{},
		&kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 1)},
		&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}},
		&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}},
	} {
		response, err := at.Request(t.Context(), request)
		if err != nil || !strings.Contains(string(response.AppendTo(nil)), "use --bootstrap-server") {
			t.Errorf("%T: got %+v and %v, want a refusal with a remedy", request, response, err)
		}
	}
	login := kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())
	if _, err := describeEndpoints(t, endpointAt(t, addresses[0], login), controllerEndpoints); !errors.Is(err, kerr.IllegalSaslState) {
		t.Errorf("with a login: got %v, want %v", err, kerr.IllegalSaslState)
	}
}

func TestAClusterPortWithAKeyTellsToolsWhereToGo(t *testing.T) {
	tier.Medium(t)
	o := options(t)
	o.Config.Name, o.Config.Kafka.Listen = "n1", "127.0.0.1:0"
	o.Config.Cluster.Listen, o.Config.Cluster.Bootstrap = "127.0.0.1:0", []string{"n1"}
	o.Config.Cluster.KeyFile = writeFile(t, "key", "a secret of the nodes")
	at := endpointAt(t, start(t, o).Node().Cluster.ClusterAddr())
	if _, err := describeEndpoints(t, at, controllerEndpoints); !errors.Is(err, kerr.UnsupportedEndpointType) || !strings.Contains(err.Error(), "--bootstrap-server") {
		t.Errorf("got %v, want a refusal with a remedy", err)
	}
}
