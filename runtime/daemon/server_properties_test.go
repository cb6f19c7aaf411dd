package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/sluicehq/sluice/e2e/check"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/internal/certs/certstest"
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
		if voters[i], err = check.FreeAddr(); err != nil {
			t.Fatal(err)
		}
	}
	var nodes [3]*daemon.Daemon
	var started sync.WaitGroup
	for i, own := range voters {
		dir := t.TempDir()
		path := filepath.Join(dir, "server.properties")
		text := fmt.Sprintf(securedProperties, i+1, voters[0], voters[1], voters[2], own, dir, ca.Issue(fmt.Sprint("node", i+1)).Keystore, ca.CertFile)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, _, err := config.Read(config.Input{Flags: map[string]string{"server-properties": path}})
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
		return
	}
	for user, want := range map[string]error{"admin": nil, "alice": kerr.TopicAuthorizationFailed} {
		client, err := kgo.NewClient(kgo.SeedBrokers(nodes[2].Node().KafkaAddr()), kgo.DialTLSConfig(ca.Client()), kgo.AllowAutoTopicCreation(),
			kgo.DisableIdempotentWrite(), kgo.SASL(plain.Auth{User: user, Pass: user + "-secret"}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("%s produces: %v, want %v", user, err, want)
		}
		client.Close()
	}
	if status, tls := nodes[2].Status(), nodes[0].Node().Traffic(ctx).TLS; len(tls) != 2 || status.Kafka.Topics[0].Partitions[0].Replicas != 3 {
		t.Errorf("want TLS for clients and between nodes, and three replicas: %+v, %+v", tls, status.Kafka.Topics)
	}
}
