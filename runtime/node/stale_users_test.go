package node_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestANodeWithoutAQuorumDoesNotTrustTheUsersOnItsDisk(t *testing.T) {
	tier.Medium(t)
	one := withKafka(t, t.TempDir(), func(c *config.Node) { c.Cluster = config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}} })
	asks := kadm.NewClient(client(t, one))
	if _, err := asks.AlterUserSCRAMs(soon(t), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}); err != nil {
		t.Fatal(err)
	}
	var settings config.Node
	two := withKafka(t, t.TempDir(), func(c *config.Node) {
		c.Name, c.Cluster = "n2", config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}
		c.HTTP, c.HTTPAccess.Admins = "127.0.0.1:0", []string{"User:alice"}
		settings = *c
	})
	login := func(n *node.Node) error { return n.Security.Access.Password(t.Context(), "host", "alice", "secret") }
	if err := login(two); err != nil {
		t.Fatal(err)
	}
	stop(t, two)
	if _, err := asks.AlterUserSCRAMs(soon(t), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil); err != nil {
		t.Fatal(err)
	}
	stop(t, one)
	again, err := node.Open(node.Options{Config: settings, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, again)
	go func() { _ = again.Serve(t.Context()) }() // it waits for the quorum
	until(t, "it has read its metadata", func() bool { return again.Cluster.Broker() != nil })
	if err := login(again); !errors.Is(err, httpauth.ErrUsersUnknown) || again.KafkaAddr() != "" {
		t.Errorf("the deleted user logs in: %v; Kafka's port: %q", err, again.KafkaAddr())
	}
}
