package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestBrokerConfigsThatDoNotApplyGetAWarning(t *testing.T) {
	t.Setenv("SLUICE_BROKER_CONFIGS", "log.retention.ms=1")
	var warnings strings.Builder
	cmd := &cobra.Command{}
	cmd.SetErr(&warnings)
	flags := withNodeFlags(cmd, nil, "broker-configs")
	if err := cmd.ParseFlags([]string{"--broker-configs", "log.roll.ms=1000 offsets.retention.minutes=99999", "--broker-configs", "log.cleanup.policy=compact,delete"}); err != nil {
		t.Fatal(err)
	}
	n, err := flags.read()
	if want := "map[log.cleanup.policy:compact,delete offsets.retention.minutes:99999]"; err != nil || fmt.Sprint(n.Kafka.Configs) != want {
		t.Errorf("got %v, %v; want %s", n.Kafka.Configs, err, want)
	}
	for _, want := range []string{"only the last --broker-configs", "log.retention.ms from SLUICE_BROKER_CONFIGS does not apply"} {
		if !strings.Contains(warnings.String(), want) {
			t.Errorf("no %q in %q", want, warnings.String())
		}
	}
}
