package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestNamesChosenByClientsReachTheTerminalEscaped(t *testing.T) {
	const name = "g\x1b[31m\u009b\u202e\nFAKE"
	g := startGrouped(t)
	g.member(kgo.ConsumerGroup(name), kgo.ClientID(name), kgo.InstanceID("i"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	for _, args := range [][]string{
		{"group", "list"},
		{"group", "list", "-o", "json"},
		{"group", "describe", name},
		{"group", "describe", name, "-o", "json"},
		{"group", "describe", name + "-unknown"},
		{"group", "delete", name, "--yes"},
		{"kafka-consumer-groups", "--list"},
		{"kafka-consumer-groups", "--describe", "--all-groups", "--members"},
		{"kafka-configs", "--alter", "--entity-type", "clients", "--entity-name", name, "--add-config", "producer_byte_rate=1000000"},
		{"kafka-configs", "--describe", "--entity-type", "clients"},
	} {
		var out strings.Builder
		run(args, &out, &out)
		if got := out.String(); strings.ContainsAny(got, "\x1b\u009b\u202e") || strings.Contains(got, "\nFAKE") || !strings.Contains(got, `\nFAKE`) {
			t.Errorf("%q printed %q, want the name, escaped", args, got)
		}
	}
}
