package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestRepeatedBrokerConfigsAreMerged(t *testing.T) {
	for _, c := range []struct{ first, second, want string }{
		{"log.roll.ms=1000 offsets.retention.minutes=9", "log.cleanup.policy=compact,delete", "map[log.cleanup.policy:compact,delete log.roll.ms:1000 offsets.retention.minutes:9]"},
		{"log.roll.ms=1000", "log.roll.ms=2000", "map[log.roll.ms:2000]"},
		{"log.roll.ms=1000", "", "map[log.roll.ms:1000]"},
		{"log.retention.ms=1000", "log.retention.hours=5", "map[log.retention.hours:5]"},
		{`super.users="User:CN=O'Neil, Jr"`, "log.roll.ms=5", "super.users:User:CN=O'Neil, Jr"},
		{"ssl.key.password=x", "log.roll.ms=5", "is a secret"},
		{"log.rol.ms=5", "log.roll.ms=5", "log.rol.ms"},
	} {
		cmd := &cobra.Command{}
		flags := withNodeFlags(cmd, nil, "broker-configs")
		if err := cmd.ParseFlags([]string{"--broker-configs", c.first, "--broker-configs", c.second}); err != nil {
			t.Fatal(err)
		}
		n, err := flags.read()
		if got := fmt.Sprint(n.Kafka.Configs, err); !strings.Contains(got, c.want) {
			t.Errorf("%q and %q: got %s, want %s", c.first, c.second, got, c.want)
		}
	}
}

func TestBrokerConfigsThatDoNotApplyGetAWarning(t *testing.T) {
	t.Setenv("SLUICE_BROKER_CONFIGS", "log.retention.ms=1")
	var warnings strings.Builder
	cmd := &cobra.Command{}
	cmd.SetErr(&warnings)
	flags := withNodeFlags(cmd, nil, "broker-configs")
	if err := cmd.ParseFlags([]string{"--broker-configs", "log.roll.ms=1000"}); err != nil {
		t.Fatal(err)
	}
	n, err := flags.read()
	if want := "map[log.roll.ms:1000]"; err != nil || fmt.Sprint(n.Kafka.Configs) != want {
		t.Errorf("got %v, %v; want %s", n.Kafka.Configs, err, want)
	}
	if want := "log.retention.ms from SLUICE_BROKER_CONFIGS does not apply"; !strings.Contains(warnings.String(), want) {
		t.Errorf("no %q in %q", want, warnings.String())
	}
}
