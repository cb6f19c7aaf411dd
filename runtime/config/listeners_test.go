package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAListenersProtocolComesFromTheMapOrItsName(t *testing.T) {
	for _, c := range []struct{ listen, protocols, want string }{
		{":1", "", "PLAINTEXT "},
		{"in=:1,out=:2", "", "PLAINTEXT PLAINTEXT "},
		{"SASL_SSL=:1,ssl://[::1]:2", "", "SASL_SSL SSL "},
		{"in://:1,SSL://:2", "IN:sasl_plaintext", "SASL_PLAINTEXT SSL "},
		{":1", "PLAINTEXT:SSL", "SSL "},
		{"in=:1,out=:2", "IN:SSL,OUTT:SSL", `kafka: listener "out" has no protocol`},
		{"SASL-SSL://:1", "", `kafka: listener "SASL-SSL" would not use SASL`},
		{"in=:1", "IN:TLS", "kafka: listener.security.protocol.map is a list"},
		{"in=SSL://:1", "", "kafka: "},
	} {
		listeners, err := config.Kafka{Listen: c.listen, Configs: map[string]string{"listener.security.protocol.map": c.protocols}}.Listeners()
		got := ""
		for _, l := range listeners {
			got += string(l.Protocol) + " "
		}
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s with %q: %s, want %s", c.listen, c.protocols, got, c.want)
		}
	}
}

func TestSecretsInBrokerConfigsAreNeitherShownNorTakenFromAFlag(t *testing.T) {
	const text = `listener.name.in.plain.sasl.jaas.config='M required user_a="hunter2";'`
	n, origins, err := config.Read(config.Input{Environ: []string{"SLUICE_BROKER_CONFIGS=" + text}})
	if err != nil || len(n.Kafka.Configs) != 1 || strings.Contains(fmt.Sprint(origins), "hunter2") {
		t.Errorf("from the environment: %v, %v", origins, err)
	}
	_, _, err = config.Read(config.Input{Flags: map[string]string{"broker-configs": text}})
	if err == nil || !strings.Contains(err.Error(), "SLUICE_BROKER_CONFIGS") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("from a flag: %v", err)
	}
}

func TestAFlagForOtherConfigsLeavesSecurityOn(t *testing.T) {
	n, _, err := config.Read(config.Input{
		Environ: []string{"SLUICE_BROKER_CONFIGS=authorizer.class.name=kafka.security.authorizer.AclAuthorizer super.users=User:a log.retention.ms=1"},
		Flags:   map[string]string{"broker-configs": "log.retention.hours=24 super.users=User:b"},
	})
	if want := "map[authorizer.class.name:kafka.security.authorizer.AclAuthorizer log.retention.hours:24 super.users:User:b]"; err != nil || fmt.Sprint(n.Kafka.Configs) != want {
		t.Errorf("%v, %v; want %s", n.Kafka.Configs, err, want)
	}
	if want := (config.Origin{Name: "log.retention.ms", From: "SLUICE_BROKER_CONFIGS"}); len(n.Kafka.Replaced) != 1 || n.Kafka.Replaced[0] != want {
		t.Errorf("replaced: %v; want %v", n.Kafka.Replaced, want)
	}
}

func TestAMistypedSecretIsNotEchoed(t *testing.T) {
	for _, text := range []string{"ssl.keystore.password:hunter2", "ssl.keystore.password:hunter2==", "ssl.keystore.password hunter2"} {
		if _, _, err := config.Read(config.Input{Environ: []string{"SLUICE_BROKER_CONFIGS=" + text}}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
