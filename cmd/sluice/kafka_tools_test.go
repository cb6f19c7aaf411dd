package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// waitWatcher is a tool's stderr. It calls onWait when the tool first says that it waits.
type waitWatcher struct {
	text   bytes.Buffer
	onWait func()
}

func (w *waitWatcher) Write(p []byte) (int, error) {
	if w.onWait != nil && bytes.HasPrefix(p, []byte("waiting")) {
		w.onWait()
		w.onWait = nil
	}
	return w.text.Write(p)
}

// expectAfterWait runs a tool that must wait until repair has been called, and then print want.
func expectAfterWait(t *testing.T, line, want string, repair func()) {
	t.Helper()
	var out bytes.Buffer
	stderr := &waitWatcher{onWait: repair}
	root := newRoot()
	root.SetIn(strings.NewReader("a record\n"))
	root.SetOut(&out)
	root.SetErr(stderr)
	root.SetArgs(strings.Fields(line))
	if err := root.ExecuteContext(t.Context()); err != nil || stderr.onWait != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%s: got %v, stdout %q, stderr %q; want a wait, and then %q", line, err, &out, &stderr.text, want)
	}
}

// expectToolFailure runs a command that must fail with want, and returns its stderr.
func expectToolFailure(t *testing.T, line, want string) string {
	t.Helper()
	var stderr bytes.Buffer
	code := run(strings.Fields(line), io.Discard, &stderr)
	if _, message, _ := strings.Cut(stderr.String(), "error: "); code == 0 || !strings.Contains(message, want) {
		t.Errorf("%s: got exit code %d and %q, want a failure with %q", line, code, &stderr, want)
	}
	return stderr.String()
}

func fakeKafkaForTools(t *testing.T, options ...kfake.Opt) *kfake.Cluster {
	c := kfake.MustCluster(append(options, kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))...)
	t.Cleanup(c.Close)
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", c.ListenAddrs()[0])
	return c
}

// silentBroker accepts connections and answers nothing. The tools go to it by default.
func silentBroker(t *testing.T) (listener net.Listener, port int) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	t.Setenv("SLUICE_BOOTSTRAP_SERVER", listener.Addr().String())
	return listener, listener.Addr().(*net.TCPAddr).Port
}

func useClientProperties(t *testing.T, text string) {
	path := filepath.Join(t.TempDir(), "client.properties")
	writeFile(t, path, text)
	t.Setenv("SLUICE_COMMAND_CONFIG", path)
}

func TestKafkaToolsWaitForAClosedPort(t *testing.T) {
	tier.Medium(t)
	for line, want := range map[string]string{
		"kafka-topics --create --topic new":                     "Created topic new.",
		"kafka-configs --describe --topic orders":               "configs for topic orders",
		"kafka-get-offsets --topic orders":                      "orders:0:0",
		"kafka-broker-api-versions":                             "Produce(0)",
		"kafka-cluster cluster-id":                              "Cluster ID: kfake",
		"kafka-console-producer --topic orders":                 "",
		"kafka-console-consumer --topic orders --timeout-ms 10": "",
		"cub kafka-ready 1 30":                                  "",
	} {
		listener, port := silentBroker(t)
		_ = listener.Close()
		expectAfterWait(t, line, want, func() { fakeKafkaForTools(t, kfake.Ports(port)) })
	}
}

// Docker's proxy accepts connections to a published port, and closes them.
func TestKafkaToolsWaitWhileConnectionsAreClosed(t *testing.T) {
	tier.Medium(t)
	listener, port := silentBroker(t)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = conn.Close()
		}
	}()
	expectAfterWait(t, "kafka-topics --list", "orders", func() {
		_ = listener.Close()
		fakeKafkaForTools(t, kfake.Ports(port))
	})
}

func TestKafkaToolsGiveUpAtTheirTimeout(t *testing.T) {
	tier.Medium(t)
	listener, _ := silentBroker(t)
	expectToolFailure(t, "cub kafka-ready 1 1", "no answer within 1s")
	_ = listener.Close()
	useClientProperties(t, "default.api.timeout.ms=100\nmax.block.ms=120\n")
	for _, line := range []string{
		"kafka-topics --list", "kafka-consumer-groups --list --timeout 110",
		"kafka-console-producer --topic t", "kafka-console-producer --topic t --max-block-ms 0",
	} {
		began := time.Now()
		expectToolFailure(t, line, "no Kafka broker answers")
		if waited := time.Since(began); waited > 20*time.Second {
			t.Errorf("%s waited for %s, want its own timeout", line, waited)
		}
	}
	if stderr := expectToolFailure(t, "topic list", "connection refused"); strings.Contains(stderr, "waiting") {
		t.Errorf("sluice's own command waited: %s", stderr)
	}
}

func TestKafkaToolsDoNotRepeatARefusedLogin(t *testing.T) {
	down, _ := silentBroker(t)
	c := fakeKafkaForTools(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "admin", "right"))
	_ = down.Close()
	var logins atomic.Int32
	c.ControlKey(kmsg.SASLAuthenticate.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		logins.Add(1)
		return &kmsg.SASLAuthenticateResponse{Version: request.GetVersion(), ErrorCode: kerr.SaslAuthenticationFailed.Code}, nil, true
	})
	useClientProperties(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="wrong";`)
	expectToolFailure(t, fmt.Sprintf("kafka-topics --list --bootstrap-server %s,%s", down.Addr(), c.ListenAddrs()[0]), "refused the login")
	if logins.Load() != 1 {
		t.Errorf("got %d logins, want 1", logins.Load())
	}
}

func TestKafkaToolsWaitForAClusterThatIsForming(t *testing.T) {
	tier.Medium(t)
	c := fakeKafkaForTools(t)
	addBroker := func() {
		if _, _, err := c.AddNode(-1, 0); err != nil {
			t.Error(err)
		}
	}
	expectAfterWait(t, "cub kafka-ready 2 30", "", addBroker)
	expectAfterWait(t, "kafka-topics --create --topic wide --replication-factor 3", "Created topic wide.", addBroker)
	expectAfterWait(t, "kafka-console-producer --topic late", "", func() {
		run(strings.Fields("kafka-topics --create --topic late"), io.Discard, io.Discard)
	})
	expectToolFailure(t, "cub kafka-ready 4 1", "Expected 4 brokers but found only 3")
}

func TestKafkaToolsWaitForALoadingCoordinator(t *testing.T) {
	tier.Medium(t)
	c := fakeKafkaForTools(t)
	useClientProperties(t, "retry.backoff.ms=10\nretry.backoff.max.ms=10\n") // so that franz-go's own retries end soon
	var loaded atomic.Bool
	c.ControlKey(kmsg.ListGroups.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return &kmsg.ListGroupsResponse{Version: request.GetVersion(), ErrorCode: kerr.CoordinatorLoadInProgress.Code}, nil, !loaded.Load()
	})
	expectAfterWait(t, "kafka-consumer-groups --list --state", "GROUP", func() { loaded.Store(true) })
}

func TestKafkaToolsFindTheBrokerInZooKeeper(t *testing.T) {
	tier.Medium(t)
	broker, zk := fakeKafkaForTools(t).ListenAddrs()[0], zktest.Start(t)
	other, _ := silentBroker(t)
	expectAfterWait(t, "kafka-topics --list --zookeeper "+zk.Addr+"/kafka", "orders", func() {
		zk.Set("/sluice-broker-kafka", fmt.Sprintf("SSL://%s,PLAINTEXT://%s", other.Addr(), broker))
	})
	for _, line := range []string{"cub zk-ready " + zk.Addr + " 30", "cub kafka-ready 1 30 -z " + zk.Addr + "/kafka"} {
		if code := run(strings.Fields(line), io.Discard, t.Output()); code != 0 {
			t.Errorf("%s: exit code %d", line, code)
		}
	}
	useClientProperties(t, "default.api.timeout.ms=100")
	expectToolFailure(t, "kafka-topics --list --zookeeper "+zk.Addr, "pass --bootstrap-server")
	expectToolFailure(t, "kafka-configs --alter --user u --add-config SCRAM-SHA-256=[password=p] --zookeeper "+zk.Addr, "SLUICE_INITIAL_USERS")
}

func TestKafkaToolsWaitForOtherServices(t *testing.T) {
	tier.Medium(t)
	var started atomic.Bool
	registry := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "right" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if started.Load() && r.URL.Path == "/config" {
			_, _ = io.WriteString(w, `{"compatibilityLevel":"BACKWARD"}`)
		}
	}))
	defer registry.Close()
	check := "cub sr-ready " + strings.Replace(registry.Listener.Addr().String(), ":", " ", 1) + " 600 --secure"
	expectToolFailure(t, check, "certificate")
	expectToolFailure(t, check+" --ignore_cert", "refused the login")
	expectAfterWait(t, check+" --ignore-cert --password right", "", func() { started.Store(true) })

	listener, port := silentBroker(t)
	_ = listener.Close()
	expectAfterWait(t, fmt.Sprintf("dub wait 127.0.0.1 %d 30", port), "", func() { fakeKafkaForTools(t, kfake.Ports(port)) })
	path := filepath.Join(t.TempDir(), "done")
	expectAfterWait(t, "ub path-wait "+path+" 30", "", func() { writeFile(t, path, "") })
}

func TestKafkaToolsTakeFlagsAsKafkaDoes(t *testing.T) {
	root := newRoot()
	for line, want := range map[string]string{
		"kafka-topics -create -topic t --partition 2 -replication=1":  "--create --topic=t --partitions=2 --replication-factor=1",
		"kafka-topics --list --bootstrap k:1 || exit 1":               "--list --bootstrap-server=k:1",
		"kafka-topics --config a=b --force --topic -t":                "--config=a=b --topic=-t",
		"kafka-console-producer --broker k:1 --compression-codec lz4": "--bootstrap-server=k:1 --compression-codec=lz4",
		"kafka-console-consumer --new-consumer --consumer.config f":   "--command-config=f",
		"kafka-consumer-groups --state --type classic --shift-by -1":  "--state --type=classic --shift-by=-1",
		"kafka-acls --remove --cluster kafka-cluster --force":         "--remove --cluster --force",
		"kafka-cluster cluster-id -bk:1 --config f":                   "cluster-id -bk:1 --command-config=f",
		"kafka-metadata-quorum describe --re --hu":                    "describe --replication --human-readable",
		"kafka-server-start -daemon f --override a=b":                 "--daemon f --override=a=b",
		"ub kafka-ready 1 --bootstrap_broker_list k:1 -c f 9":         "kafka-ready 1 --bootstrap-server=k:1 --command-config=f 9",
		"topic list -o json": "list -o json",
	} {
		got, err := kafkatools.Rewrite(root, strings.Fields(line), io.Discard)
		if err != nil || strings.Join(got[1:], " ") != want {
			t.Errorf("%s: got %q and %v, want %q", line, got, err, want)
		}
	}
}

func TestKafkaToolsNameTheRemedyForWhatTheyRefuse(t *testing.T) {
	silentBroker(t)
	for line, want := range map[string]string{
		"kafka-topics --de":                              "one of --delete, --describe",
		"kafka-topics --list -nonsense":                  "unknown flag: --nonsense",
		"kafka-acls --authorizer-properties zk=z --list": "pass --bootstrap-server",
		"kafka-cluster unregister --id 3":                "sluice cluster",
		"cub kafka-ready 1":                              "kafka-ready BROKERS SECONDS",
		"cub kafka-ready 1 NaN":                          "want seconds",
		"dub template a b":                               "dub --help",
	} {
		expectToolFailure(t, line, want)
	}
}

func TestAStrayWordDoesNotWidenAChange(t *testing.T) {
	root := newRoot()
	for _, line := range []string{
		"kafka-acls --remove --force --topic t allow-principal User:a",
		"kafka-acls --add --topic t --allow-principal User:a –operation Read",
		"kafka-topics -del --topic .* tmp --",
		"kafka-consumer-groups --delete=true --all-groups false",
		"kafka-consumer-groups --reset-offsets --group g --topic t :0 --to-latest --execute",
		"kafka-configs --alter --user u client c --delete-config producer_byte_rate",
		"kafka-delegation-tokens --create --max-life-time-period -1 User:a",
	} {
		if _, err := kafkatools.Rewrite(root, strings.Fields(line), io.Discard); err == nil || !strings.Contains(err.Error(), "belongs to no flag") {
			t.Errorf("%s: got %v, want a refusal of the stray word", line, err)
		}
	}
}

func TestKafkaToolsAcceptWhatEarlierReleasesDid(t *testing.T) {
	tier.Medium(t)
	address := fakeKafkaForTools(t).ListenAddrs()[0]
	for line, warning := range map[string]string{
		"kafka-topics --create --topic a --topic b":                       "only the last --topic",
		"kafka-topics --alter --topic orders --partitions 2 --config x=1": "use kafka-configs",
		"kafka-consumer-groups --list --timeout 5s":                       "want milliseconds",
		"kafka-consumer-groups --list --timeout 0":                        "",
		"--broker-list " + address + " kafka-get-offsets --topic orders":  "",
	} {
		var stderr bytes.Buffer
		if code := run(strings.Fields(line), io.Discard, &stderr); code != 0 || !strings.Contains(stderr.String(), warning) {
			t.Errorf("%s: got exit code %d and %q, want 0 and %q", line, code, &stderr, warning)
		}
	}
}
