package daemon_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

const securedProperties = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=1@%s,2@%s,3@%s
listeners=SASL_SSL://127.0.0.1:0,CONTROLLER://%s
controller.listener.names=CONTROLLER
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SSL
inter.broker.listener.name=SASL_SSL
log.dirs=%s
ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.truststore.type=PEM
ssl.truststore.location=%s
listener.name.controller.ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=(node)[0-9]$/$1/,DEFAULT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  user_admin="admin-secret" user_alice="alice-secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:node
`

func TestSecuredServerPropertiesFormACluster(t *testing.T) {
	tier.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca := certstest.NewCA(t)
	var voters [3]string
	for i := range voters {
		var err error
		if voters[i], err = freeport.Addr(); err != nil {
			t.Fatal(err)
		}
	}
	var files []string
	for i, own := range voters {
		files = append(files, fmt.Sprintf(securedProperties, i+1, voters[0], voters[1], voters[2], own, t.TempDir(), ca.Issue(fmt.Sprint("node", i+1)).Keystore, ca.CertFile))
	}
	nodes := startFromProperties(ctx, t, files)
	for user, want := range map[string]error{"admin": nil, "alice": kerr.TopicAuthorizationFailed} {
		client := newKafkaClient(t, kgo.SeedBrokers(nodes[2].Node().KafkaAddr()), kgo.DialTLSConfig(ca.Client()), kgo.AllowAutoTopicCreation(),
			kgo.DisableIdempotentWrite(), kgo.SASL(plain.Auth{User: user, Pass: user + "-secret"}.AsMechanism()))
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("%s produces: %v, want %v", user, err, want)
		}
		client.Close()
	}
	if status, tls := nodes[2].Status(), nodes[0].Node().Reporter.Traffic(ctx).TLS; len(tls) != 3 || status.Kafka.Topics[0].Partitions[0].Replicas != 3 {
		t.Errorf("want TLS on both listeners and between nodes, and three replicas: %+v, %+v", tls, status.Kafka.Topics)
	}
}

// startFromProperties starts a node from each text, all at once.
func startFromProperties(ctx context.Context, t *testing.T, files []string) []*daemon.Daemon {
	t.Helper()
	nodes := make([]*daemon.Daemon, len(files))
	var started sync.WaitGroup
	for i, text := range files {
		path := writeFile(t, "server.properties", text)
		c, _, err := config.Read(config.Input{Flags: map[string]string{"server-properties": path}, Standard: map[string]string{"http": "127.0.0.1:0"}})
		if err != nil {
			t.Fatal(err)
		}
		started.Go(func() {
			if nodes[i], err = daemon.Start(ctx, daemon.Options{Config: c, Log: slog.New(slog.DiscardHandler)}); err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { _ = nodes[i].Stop(ctx) })
		})
	}
	if started.Wait(); t.Failed() {
		t.FailNow()
	}
	return nodes
}

// The empty sasl.enabled.mechanisms is Strimzi's.
func TestBrokersBesideAControllerReachEachOtherByTheNamesInTheirCertificates(t *testing.T) {
	tier.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ca := certstest.NewCA(t)
	voter, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	file := func(id int, role, listener string, certificate certstest.Cert) string {
		return fmt.Sprintf("node.id=%d\nprocess.roles=%s\nlisteners=%s\ncontroller.quorum.voters=1@%s\ncontroller.listener.names=C\nlistener.security.protocol.map=B:SSL,C:SSL\n"+
			"log.dirs=%s\nssl.keystore.type=PEM\nssl.keystore.location=%s\nssl.truststore.type=PEM\nssl.truststore.location=%s\nssl.client.auth=required\n"+
			"sasl.enabled.mechanisms=\ndefault.replication.factor=2\nmin.insync.replicas=2", id, role, listener, voter, t.TempDir(), certificate.Keystore, ca.CertFile)
	}
	onlyByName := func(c *x509.Certificate) { c.IPAddresses = nil }
	nodes := startFromProperties(ctx, t, []string{
		file(1, "controller", "C://"+voter, ca.Issue("node1")),
		file(2, "broker", "B://localhost:0", ca.Issue("node2", onlyByName)),
		file(3, "broker", "B://localhost:0", ca.Issue("node3", onlyByName)),
	})
	dial := ca.Client(ca.Issue("client"))
	dial.ServerName = "localhost"
	client := newKafkaClient(t, kgo.SeedBrokers(nodes[1].Node().KafkaAddr()), kgo.DialTLSConfig(dial), kgo.AllowAutoTopicCreation())
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); err != nil {
		t.Errorf("produce to both brokers: %v", err)
	}
}
