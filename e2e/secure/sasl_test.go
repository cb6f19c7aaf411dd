package secure

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const initialPassword = "first password"

// startSASLCluster starts nodes whose only listener has SASL, with the initial user admin.
func startSASLCluster(t *testing.T, nodes int, args ...string) *harness.Cluster {
	t.Helper()
	users := filepath.Join(t.TempDir(), "users")
	create := harness.Command(nil, "user", "create", "admin", "--initial-users", users)
	create.Stdin = strings.NewReader(initialPassword)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("sluice user create: %v: %s", err, out)
	}
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: nodes, Args: append(args,
		"--auto-create-topics", "--sasl-mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "--initial-users", users)})
	for _, m := range c.Nodes[1:] {
		m.Args = append(m.Args, "--kafka", "SASL_PLAINTEXT://"+m.Kafka)
	}
	c.StartAll()
	return c
}

func scramClient(m *harness.Member, user, password string) *kgo.Client {
	m.C.T.Helper()
	return harness.NewClient(m.C.T, kgo.SeedBrokers(m.Kafka), kgo.AllowAutoTopicCreation(), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

// saslCount is the value of the one metric whose line holds text.
func saslCount(m *harness.Member, text string) (n int) {
	for _, line := range m.Metrics(text) {
		if strings.HasPrefix(line, "sluice_sasl_") {
			n, _ = strconv.Atoi(line[strings.LastIndexByte(line, ' ')+1:])
			return n
		}
	}
	m.C.T.Fatalf("no metric with %s", text)
	return 0
}

func wantReauthentications(m *harness.Member, since int) int {
	m.C.T.Helper()
	again, failed, expired := saslCount(m, "reauthentications"), saslCount(m, `result="failed"`), saslCount(m, "expired_sessions")
	if again <= since || failed != 0 || expired != 0 {
		m.C.T.Errorf("%d re-authentications, %d failed logins, %d expired sessions; want some, 0 and 0", again-since, failed, expired)
	}
	return again
}

// challenge is the salt and the iterations that a node tells whoever names a user.
func challenge(m *harness.Member, user string) string {
	t := m.C.T
	t.Helper()
	socket, err := net.DialTimeout("tcp", m.Kafka, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	_ = socket.SetDeadline(time.Now().Add(time.Minute))
	var frames []byte
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-512"}, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,n=" + user + ",r=abc")},
	} {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)...)
	}
	if _, err := socket.Write(frames); err != nil {
		t.Fatal(err)
	}
	for got, buffer := "", make([]byte, 1024); ; {
		n, err := socket.Read(buffer)
		if err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		if got += string(buffer[:n]); strings.HasSuffix(got, ",i=4096") {
			return got[strings.LastIndex(got, ",s="):]
		}
	}
}

func TestUsersAndDecoysAreTheSameOnEveryNodeAndAfterARestart(t *testing.T) {
	tier.Long(t)
	c := startSASLCluster(t, 3)
	admin := kadm.NewClient(scramClient(c.Nodes[2], "admin", initialPassword))
	done, err := admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "admin", Mechanism: kadm.ScramSha512}},
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Password: "hers"}})
	if err != nil || !done.Ok() {
		t.Fatal(done, err)
	}
	decoy := ""
	for restarted := range 2 {
		if restarted == 1 {
			c.StopAll()
			c.StartAll()
		}
		for _, m := range c.Nodes[1:] {
			for end := time.Now().Add(30 * time.Second); scramClient(m, "alice", "hers").Ping(t.Context()) != nil; {
				if time.Now().After(end) {
					t.Fatalf("alice cannot log in at %s", m.Name())
				}
			}
			if scramClient(m, "admin", initialPassword).Ping(t.Context()) == nil {
				t.Errorf("the deleted initial user logs in at %s", m.Name())
			}
			got := challenge(m, "nobody")
			if decoy == "" {
				decoy = got
			}
			if stored := challenge(m, "alice"); got != decoy || len(got) != len(stored) {
				t.Errorf("%s tells an unknown user %s, earlier it was %s; alice gets %s", m.Name(), got, decoy, stored)
			}
		}
	}
}

func TestKcatLogsIn(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("skipped: kcat is not installed")
	}
	m := startSASLCluster(t, 1).Nodes[1]
	k := &harness.Kcat{Served: harness.Served{Addr: m.Kafka}, T: t}
	as := func(mechanism, password string, args ...string) []string {
		return append(args, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism="+mechanism, "-X", "sasl.username=admin", "-X", "sasl.password="+password)
	}
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		k.Run(mechanism+"\n", as(mechanism, initialPassword, "-P", "-t", "logins")...)
		// Told that the broker is old, librdkafka sends SaslHandshake v0 and bare tokens.
		k.Run("", as(mechanism, initialPassword, "-L", "-X", "api.version.request=false", "-X", "broker.version.fallback=0.10.2")...)
		if _, err := k.Try("x\n", as(mechanism, "wrong", "-P", "-t", "logins")...); err == nil || !strings.Contains(err.Error(), "Authentication failed") {
			t.Errorf("%s with a wrong password: %v", mechanism, err)
		}
	}
	k.Want("the records", k.Run("", as("PLAIN", initialPassword, "-C", "-e", "-q", "-t", "logins", "-f", "x")...), "xxx")
}

func TestJavaClientsLogInAndReauthenticate(t *testing.T) {
	tier.Full(t)
	jars := os.Getenv("SLUICE_JAVA")
	if jars == "" {
		t.Skip("skipped: SLUICE_JAVA names no directory that e2e/java/get.sh has filled")
	}
	m := startSASLCluster(t, 1, "--broker-configs", "connections.max.reauth.ms=4000").Nodes[1]
	j := &harness.Java{Served: harness.Served{Addr: m.Kafka, Dir: harness.WorkDir(t)}, T: t, Jars: jars}
	login := func(mechanism, module, user, password string) string {
		path := filepath.Join(t.TempDir(), "client.properties")
		text := fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.jaas.config=org.apache.kafka.common.security.%s required username=%q password=%q;\n",
			mechanism, module, user, password)
		harness.WriteFile(t, path, text)
		return path
	}
	admin := login("PLAIN", "plain.PlainLoginModule", "admin", initialPassword)
	for _, config := range []string{"SCRAM-SHA-256=[iterations=8192,password=hers]", "producer_byte_rate=10000000"} {
		j.Tool(harness.ConfigsTool, "--command-config", admin, "--alter", "--entity-type", "users", "--entity-name", "alice", "--add-config", config)
	}
	describe := []string{"--command-config", admin, "--describe", "--entity-type", "users"}
	theirs := j.Tool(harness.ConfigsTool, describe...)
	j.Has("describe", theirs, "SCRAM credential configs for user-principal 'alice' are SCRAM-SHA-256=iterations=8192")
	ours, err := harness.Command(nil, append([]string{"kafka-configs", "--bootstrap-server", m.Kafka}, describe...)...).Output()
	if got, want := fmt.Sprint(harness.SortedLines(string(ours))), fmt.Sprint(harness.SortedLines(theirs)); err != nil || got != want {
		t.Errorf("sluice kafka-configs prints %s, %v; Kafka's prints %s", got, err, want)
	}

	alice := login("SCRAM-SHA-256", "scram.ScramLoginModule", "alice", "hers")
	j.Has("produce", j.Tool(harness.PerfTool, "--producer.config", alice, "--topic", "t", "--num-records", "10000", "--record-size", "100", "--throughput", "1000"), "10000 records sent")
	byJava := wantReauthentications(m, 0)
	if got := strings.Count(j.Tool(harness.ReaderTool, "--command-config", alice, "--topic", "t", "--from-beginning", "--timeout-ms", "15000"), "\n"); got != 10000 {
		t.Errorf("consumed %d records, want 10000", got)
	}
	byJava = wantReauthentications(m, byJava)

	cl := scramClient(m, "admin", initialPassword)
	for end := time.Now().Add(9 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		cl.Produce(t.Context(), &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("franz-go: %v", err)
			}
		})
	}
	if err := cl.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantReauthentications(m, byJava)
}
