package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestSecuritySettingsThatProtectNothingAreNamed(t *testing.T) {
	for _, c := range []struct{ listen, configs, cluster, want string }{
		{":1", "ssl.client.auth=required", "", "no listener uses TLS"},
		{":1", "sasl.enabled.mechanisms=PLAIN", "", "no listener uses SASL"},
		{"SSL://:1", "listener.name.sll.ssl.client.auth=required", "", `no listener called "sll" uses TLS`},
		{"SSL://:1,SASL_SSL://:2", "listener.name.ssl.sasl.enabled.mechanisms=PLAIN", "", `no listener called "ssl" uses SASL`},
		{"SASL_SSL://:1", "ssl.client.auth=required listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN", "", "<nil> []"},
		{":1", "listener.name.http.sasl.enabled.mechanisms=OAUTHBEARER sasl.oauthbearer.expected.audience=a", "", "<nil> []"},
		{":1", "super.users=User:a", "", "ACLs are off"},
		{"SASL_PLAINTEXT://:1", "", "127.0.0.1:2", "can join as a node"},
		{":1", "", "127.0.0.1:2", "<nil> []"},
	} {
		n, _, err := config.Read(config.Input{Flags: map[string]string{"kafka": c.listen, "broker-configs": c.configs}})
		if err != nil {
			t.Fatal(err)
		}
		n.Cluster.Listen = c.cluster
		if got := fmt.Sprint(checkSecurityIsUsed(n), securityWarnings(n)); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: %s, want %q", c.listen, c.configs, got, c.want)
		}
	}
}
