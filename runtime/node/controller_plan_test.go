package node

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
)

func TestTheControllerListenerIsNoWayAroundALogin(t *testing.T) {
	const local, public, sasl = "127.0.0.1:1", "0.0.0.0:1", "SASL_SSL://127.0.0.1:2"
	required := map[string]string{"ssl.client.auth": "required"}
	for name, c := range map[string]struct {
		protocol security.Protocol // "": native flags
		cluster  config.Cluster
		kafka    config.Kafka
		refusal  string
	}{
		"open":                       {security.Plaintext, config.Cluster{Listen: local}, config.Kafka{Listen: local}, ""},
		"a dedicated controller":     {security.Plaintext, config.Cluster{Listen: public}, config.Kafka{}, ""},
		"a login on both":            {security.SASLSSL, config.Cluster{Listen: public, KeyFile: "k"}, config.Kafka{Listen: sasl}, ""},
		"client certificates":        {security.SSL, config.Cluster{Listen: public, KeystoreOf: "C"}, config.Kafka{Configs: required}, ""},
		"TLS without certificates":   {security.SSL, config.Cluster{Listen: local, KeystoreOf: "C"}, config.Kafka{}, "nodes must authenticate"},
		"a key":                      {security.Plaintext, config.Cluster{Listen: local, KeyFile: "k"}, config.Kafka{Listen: local}, "nodes must authenticate"},
		"one listener with a login":  {security.Plaintext, config.Cluster{}, config.Kafka{Listen: "PLAINTEXT://" + local + "," + sasl}, "clients must authenticate"},
		"clients with certificates":  {security.Plaintext, config.Cluster{}, config.Kafka{Listen: "SSL://" + local, Configs: required}, "clients must authenticate"},
		"more public than clients":   {security.Plaintext, config.Cluster{Listen: public}, config.Kafka{Listen: local}, "its own machine"},
		"native and open":            {"", config.Cluster{Listen: public}, config.Kafka{Listen: public}, ""},
		"native with mutual TLS":     {"", config.Cluster{Listen: local, CertFile: "c"}, config.Kafka{Listen: local}, "nodes must authenticate"},
		"native with TLS to clients": {"", config.Cluster{Listen: local}, config.Kafka{Listen: "SSL://" + local}, "use TLS"},
		"native without clients":     {"", config.Cluster{Listen: local}, config.Kafka{}, "no Kafka clients"},
	} {
		n := config.Node{Cluster: c.cluster, Kafka: c.kafka}
		if c.protocol != "" {
			n.ServerProperties = &config.ServerProperties{Controller: serverprops.ControllerListener{Name: "C", Protocol: c.protocol, Listen: local}}
		}
		p := planController(n)
		if (p.refusal == "") != (c.refusal == "") || !strings.Contains(p.refusal, c.refusal) || p.healthChecks != (c.refusal != "" && c.protocol != "") {
			t.Errorf("%s: got %+v, want the refusal %q", name, p, c.refusal)
		}
	}
}
