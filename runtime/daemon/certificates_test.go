package daemon_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

func TestKafkaConfigsReloadsAKeystoreAndClientsCheckIt(t *testing.T) {
	ca, o := certstest.NewCA(t), options(t)
	first, renewed := ca.Issue("localhost", certstest.NoAltNames), ca.Issue("localhost", certstest.NoAltNames)
	o.Config.Kafka.Listen, o.Config.Kafka.Configs = "SSL://127.0.0.1:0", map[string]string{"ssl.keystore.location": first.Keystore}
	server := strings.Replace(start(t, o).Node().KafkaAddr(), "127.0.0.1", "localhost", 1)
	client := func(more string) *kgo.Client {
		settings, _ := clientprops.Parse("c", []byte("bootstrap.servers="+server+"\nsecurity.protocol=SSL\nssl.truststore.location="+ca.CertFile+"\n"+more), clientprops.Producer)
		c, err := clientprops.Read(clientprops.Producer, settings)
		if err != nil {
			t.Fatal(err)
		}
		cl := newKafkaClient(t, c.Options...)
		t.Cleanup(cl.Close)
		return cl
	}
	careful := trust.CRLSetting + "=" + writeFile(t, "crl", string(ca.CRL(first)))
	if err := client(careful).Ping(t.Context()); !errors.Is(err, trust.ErrRevoked) {
		t.Errorf("a revoked broker: got %v", err)
	}
	asks := kadm.NewClient(client("ssl.endpoint.identification.algorithm="))
	alter := func(name, value, want string) {
		t.Helper()
		r, err := asks.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)
		if err != nil || (r[0].Err == nil) != (want == "") || !strings.Contains(r[0].ErrMessage, want) {
			t.Errorf("%s: got %+v, %v; want %q", name, r, err, want)
		}
	}
	const location = "listener.name.ssl.ssl.keystore.location"
	alter(location, renewed.Keystore, "another value")
	alter("listener.name.other.ssl.keystore.location", first.Keystore, "no TLS listener")
	alter("ssl.keystore.location", first.Keystore, "prefix")
	if err := os.WriteFile(first.Keystore, renewed.CertPEM, 0o600); err != nil {
		t.Fatal(err)
	}
	alter(location, first.Keystore, "holds no private key")
	if err := os.Rename(renewed.Keystore, first.Keystore); err != nil {
		t.Fatal(err)
	}
	alter(location, first.Keystore, "")
	if err := client(careful).Ping(t.Context()); err != nil {
		t.Errorf("the renewed certificate, which names its host by the CN: %v", err)
	}
}

func TestJavasRevocationChecksAreHonouredOrRefused(t *testing.T) {
	asked := map[string]string{trust.RevocationProperty: "true"}
	for crl, want := range map[string]error{"": trust.ErrNoFetching, "crl.pem": nil} {
		flags := map[string]string{"data": "d", "kafka": "SSL://127.0.0.1:0", "tls-cert": "c", "tls-client-auth": "required", "tls-ca": "ca", "tls-crl": crl}
		if _, _, err := config.Read(config.Input{Flags: flags, Properties: asked}); !errors.Is(err, want) {
			t.Errorf("a listener with the lists %q: got %v, want %v", crl, err, want)
		}
	}
	o, def := options(t), inline("a.conf", strings.Replace(idleAgent, "null", "http\na.sinks.k.endpoint = https://127.0.0.1:1/", 1))
	def.Properties = asked
	o.Definitions = []deploy.Definition{def}
	d, err := daemon.Start(t.Context(), o)
	if err == nil {
		_ = stopNow(d)
	}
	if bad, ok := errors.AsType[*deploy.ConfigError](err); !ok || !strings.Contains(fmt.Sprint(bad.Faults), trust.RevocationProperty) {
		t.Errorf("an HTTPS sink: got %v, want a refusal of the option", err)
	}
}
