package daemon

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/topologies/configs"
)

func TestAPublicListenerMustAuthenticateItsClients(t *testing.T) {
	for _, c := range []struct{ listen, configs, want string }{
		{"0.0.0.0:1", "", "no authentication"},
		{"127.0.0.1:1", "", ""},
		{"SSL://:1", "ssl.client.auth=requested", "ssl.client.auth=required"},
		{"SSL://:1", "ssl.client.auth=required", ""},
		{"SSL://:1", "ssl.client.auth=required listener.name.ssl.ssl.client.auth=none", "no authentication"},
		{"SASL_PLAINTEXT://:1", "sasl.enabled.mechanisms=SCRAM-SHA-512", ""},
		{"SASL_PLAINTEXT://:1", "listener.name.sasl_plaintext.sasl.enabled.mechanisms=GSSAPI,PLAIN", "PLAIN passwords"},
		{"SASL_PLAINTEXT://:1", "sasl.enabled.mechanisms=OAUTHBEARER", "bearer tokens"},
		{"SASL_SSL://:1", "sasl.enabled.mechanisms=PLAIN", ""},
		{"SASL_SSL://:1,PLAINTEXT://[::]:2", "", "listener PLAINTEXT"},
	} {
		given, err := configs.AtStart(c.configs)
		if err != nil {
			t.Fatal(err)
		}
		n := config.Node{Kafka: config.Kafka{Listen: c.listen, Configs: given}}
		if err := checkKafkaBinds(n); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %s: %v, want %q", c.listen, c.configs, err, c.want)
		}
		if n.InsecurePublic = true; checkKafkaBinds(n) != nil {
			t.Errorf("%s is refused with --insecure-public", c.listen)
		}
	}
}
