package daemon_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	scramclient "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/internal/security/scram"
)

func TestAKafkaClientCannotGiveItselfARoleInTheAdminAPI(t *testing.T) {
	o := options(t)
	o.Config.Kafka.Listen, o.Config.InitialUsers = "SASL_PLAINTEXT://127.0.0.1:0", filepath.Join(t.TempDir(), "users")
	o.Config.Kafka.Configs = map[string]string{"sasl.enabled.mechanisms": "SCRAM-SHA-256", "super.users": "User:root"}
	o.Config.HTTPAccess.Admins = []string{"User:ops", "User:next"}
	for _, name := range []string{"ops", "mallory"} {
		if err := scram.AddInitialUser(o.Config.InitialUsers, scram.InitialUser{Name: name, Password: "first"}); err != nil {
			t.Fatal(err)
		}
	}
	addr := start(t, o).Status().Addresses["kafka"]
	as := func(name string) *kadm.Client {
		c := newKafkaClient(t, kgo.SeedBrokers(addr), kgo.SASL(scramclient.Auth{User: name, Pass: "first"}.AsSha256Mechanism()))
		t.Cleanup(c.Close)
		return kadm.NewClient(c)
	}
	set := func(name string) kadm.UpsertSCRAM {
		return kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Password: "second"}
	}
	done, err := as("mallory").AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "ops", Mechanism: kadm.ScramSha256}},
		[]kadm.UpsertSCRAM{set("next"), set("root"), set("alice")})
	for name, want := range map[string]error{
		"ops": kerr.PolicyViolation, "next": kerr.PolicyViolation, "root": kerr.PolicyViolation, "alice": nil,
	} {
		if err != nil || !errors.Is(done[name].Err, want) {
			t.Fatalf("mallory alters %s: got %v, %v; want %v", name, err, done[name].Err, want)
		}
	}
	if done, err := as("ops").AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{set("next")}); err != nil || !done.Ok() {
		t.Errorf("an admin creates another: %v, %v", done, err)
	}
}
