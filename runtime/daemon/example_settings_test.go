package daemon_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/sluicetest"
)

func TestSluicetestTakesSettings(t *testing.T) {
	c := sluicetest.Start(t, sluicetest.Configure(func(o *daemon.Options) {
		o.Config.Registry = "127.0.0.1:0"
		o.Config.Kafka.Listen = "SASL_PLAINTEXT://" + o.Config.Kafka.Listen
		o.Config.Kafka.Configs["sasl.enabled.mechanisms"] = "SCRAM-SHA-256"
		o.Config.InitialPasswords = map[string]string{"alice": "secret"}
	}))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.AllowAutoTopicCreation(),
		kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("a book")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if c.Daemon(1).Status().Addresses["registry"] == "" {
		t.Error("the registry has no address")
	}
}
