package daemon_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	scramclient "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// startAndStop runs a daemon that must be ready, and returns its health warnings and its log.
func startAndStop(t *testing.T, o daemon.Options, meanwhile func(*daemon.Daemon)) (health, log string) {
	t.Helper()
	var logged bytes.Buffer
	o.Log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	d := start(t, o)
	if meanwhile != nil {
		meanwhile(d)
	}
	status := d.Status()
	if err := stopNow(d); err != nil || !status.Ready() {
		t.Fatalf("stopping: %v; reasons: %v", err, status.Reasons())
	}
	for _, r := range status.Reasons() {
		health += r.Reason + "\n"
	}
	return health, logged.String()
}

func TestSettingsThatDoNotMatchTheStoredUsersAndACLsAreWarnedOf(t *testing.T) {
	tier.Slow(t)
	o := options(t)
	bare := o
	bare.Config.Kafka.Listen = "127.0.0.1:0"
	o.Config.Kafka.Listen = "SASL_PLAINTEXT://127.0.0.1:0"
	o.Config.Kafka.Configs = map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "super.users": "User:admin",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}
	warns := func(o daemon.Options, wants ...string) {
		t.Helper()
		health, log := startAndStop(t, o, nil)
		for _, want := range wants {
			if !strings.Contains(health, want) || !strings.Contains(log, want) {
				t.Errorf("want %q in health and the log, got:\n%s\n%s", want, health, log)
			}
		}
	}
	usersFile := func(names ...string) string {
		path := filepath.Join(t.TempDir(), "users")
		for _, name := range names {
			if err := scram.AddInitialUser(path, scram.InitialUser{Name: name, Password: path}); err != nil {
				t.Fatal(err)
			}
		}
		return path
	}
	warns(o, "nobody can log in on listener SASL_PLAINTEXT", "sluice user create NAME --initial-users")

	o.Config.InitialUsers = usersFile("admin")
	health, log := startAndStop(t, o, func(d *daemon.Daemon) {
		login := scramclient.Auth{User: "admin", Pass: o.Config.InitialUsers}.AsSha256Mechanism()
		c := newKafkaClient(t, kgo.SeedBrokers(d.Status().Addresses["kafka"]), kgo.SASL(login))
		defer c.Close()
		acl := kadm.NewACLs().Allow("User:shop").AllowHosts().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
		if done, err := kadm.NewClient(c).CreateACLs(t.Context(), acl); err != nil || done[0].Err != nil {
			t.Fatal(done, err)
		}
	})
	if health != "" || strings.Contains(log, "initial users") {
		t.Errorf("a secured node warns:\n%s\n%s", health, log)
	}

	warns(bare, "ACLs are stored, but", "users are stored, but")

	o.Config.InitialUsers = usersFile("admin", "late")
	if _, log := startAndStop(t, o, nil); strings.Count(log, "ignoring initial users") != 1 || !strings.Contains(log, "users=admin,late") {
		t.Errorf("want one line about both users of another file, got:\n%s", log)
	}
}

func TestAListenerWithJAASUsersNeedsNoStoredUser(t *testing.T) {
	o := options(t)
	o.Config.Kafka.Listen = "SASL_PLAINTEXT://127.0.0.1:0"
	o.Config.Kafka.Configs = map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
		"sasl.jaas.config":        `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";`,
	}
	if health, _ := startAndStop(t, o, nil); health != "" {
		t.Errorf("got the warning %s", health)
	}
}

func TestALostKeyFileIsAWarningUntilItIsBack(t *testing.T) {
	tier.Slow(t)
	o := options(t)
	path := writeFile(t, "node.keys", "key k1 "+strings.Repeat("A", 32)+"\nactive k1\n")
	o.Config.EncryptionKeyFile = path
	d := start(t, o)
	warned := func() bool { return strings.Contains(fmt.Sprint(d.Status().Reasons()), "encryption keys are unusable") }
	if err := os.Rename(path, path+".away"); err != nil {
		t.Fatal(err)
	}
	until(t, "health warns", warned)
	if !d.Status().Ready() {
		t.Error("the node is not ready")
	}
	if err := os.Rename(path+".away", path); err != nil {
		t.Fatal(err)
	}
	until(t, "the warning is gone", func() bool { return !warned() })
}

func TestTheBannerShowsTheAdvertisedAddress(t *testing.T) {
	var banner bytes.Buffer
	o := options(t)
	o.Config.Kafka.Listen, o.Config.Kafka.Advertise, o.Progress = "127.0.0.1:0", "localhost:19092", &banner
	listening := start(t, o).Status().Addresses["kafka"]
	if want := "connect to localhost:19092 (listening on " + listening + ")"; !strings.Contains(banner.String(), want) {
		t.Errorf("want %q in:\n%s", want, &banner)
	}
}
