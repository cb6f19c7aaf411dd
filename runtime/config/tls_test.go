package config_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestTLSFlagsFillInKafkasConfigs(t *testing.T) {
	n, _, err := config.Read(config.Input{Flags: map[string]string{
		"kafka": "SSL://:1,SASL_SSL://:2", "tls-cert": "c", "tls-key": "k", "tls-ca": "a", "tls-client-auth": "required",
	}})
	want := map[string]string{
		"ssl.keystore.location": "c", "ssl.key.location": "k", "ssl.truststore.location": "a",
		"ssl.client.auth": "required", "listener.name.sasl_ssl.ssl.client.auth": "required",
	}
	if err != nil || !maps.Equal(n.Kafka.Configs, want) {
		t.Errorf("got %v, %v; want %v", n.Kafka.Configs, err, want)
	}
}

func TestTLSFlagsWithoutEffectAreRefused(t *testing.T) {
	for want, flags := range map[string]map[string]string{
		"no listener uses TLS":     {"kafka": ":1", "tls-cert": "c"},
		"in --tls-cert":            {"kafka": "SSL://:1", "tls-key": "k"},
		"needs TLS":                {"kafka": ":1", "tls-client-auth": "required"},
		"needs --tls-client-auth":  {"kafka": "SSL://:1", "tls-cert": "c", "tls-ca": "a"},
		"need cluster-previous":    {"cluster-previous-routes": "a:1"},
		"moving to a secured port": {"cluster": ":1", "cluster-previous": ":2", "cluster-previous-routes": "a:1"},
		"is not none":              {"kafka": "SSL://:1", "tls-cert": "c", "tls-client-auth": "true"},
	} {
		if _, _, err := config.Read(config.Input{Flags: flags}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", flags, err, want)
		}
	}
}

func TestASettingsFileNamesFilesBesideIt(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "sluice.yaml")
	if err := os.WriteFile(path, []byte("kafka: SSL://:1\ntls-cert: ${settings.dir}/node.pem\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n, _, err := config.Read(config.Input{File: path})
	if got := n.Kafka.Configs["ssl.keystore.location"]; err != nil || got != dir+"/node.pem" {
		t.Errorf("got %q, %v; want node.pem in %s", got, err, dir)
	}
}
