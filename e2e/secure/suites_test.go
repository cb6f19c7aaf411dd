package secure

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The tests here run other clients' own tests of TLS, SASL and ACLs against sluice.

const suiteMax = 20 * time.Minute

// The suite runs over mutual TLS, as a user whom only ACLs allow anything. Its tests of SCRAM use no TLS.
func TestFranzGosOwnTestsPassWithTLSAndSCRAM(t *testing.T) {
	tier.Full(t)
	b := harness.ServeSecuredBrokers(t, 1)
	b.AllowOnly("User:CN=alice", "all topic *", "all group *", "all transactional_id *", "all cluster kafka-cluster")
	listed, err := exec.Command(harness.KgoSuite(t), "-test.list", "^Test").Output()
	b.Must(err)
	// That one sets a dialer, which franz-go refuses beside TLS.
	names := slices.DeleteFunc(strings.Fields(string(listed)), func(name string) bool { return name == "TestIssue769" })
	v := harness.RunSuite(t, b.Values["ssl"], "^("+strings.Join(names, "|")+")$", 10_000, suiteMax,
		fmt.Sprintf("KGO_TEST_TLS=ca:%s,cert:%[2]s,key:%[2]s", b.Values["truststore"], b.Values["keystore"]),
		"KGO_TEST_SCRAM=alice:alice-secret:512", "KGO_TEST_SCRAM_SEEDS="+b.Values["sasl_plaintext"])
	t.Logf("%d passed; skipped: %q", len(v.Passed), v.Skipped)
	slices.Sort(v.Skipped)
	if len(v.Failed) > 0 || v.Err != nil || len(v.Passed) < 100 || !slices.Equal(v.Skipped, []string{harness.OldProduce, harness.UnsignedTokens}) {
		t.Errorf("failed: %q (%v)\n%s", v.Failed, v.Err, v.LastOf(80))
	}
}

const kafkaGoVersion = "v0.4.50"

// kafkaGoScript has the ports and users of kafka-go's docker-compose files.
const kafkaGoScript = `set -e
cat >jaas.conf <<END
KafkaServer {
  org.apache.kafka.common.security.scram.ScramLoginModule required username="adminscram" password="admin-secret";
  org.apache.kafka.common.security.plain.PlainLoginModule required username="adminplain" password="admin-secret" user_adminplain="admin-secret";
};
END
KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf "$SLUICE" serve --data data --auto-create-topics \
  --kafka PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093 --kafka-advertise PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093 \
  --sasl-mechanisms PLAIN,SCRAM-SHA-256,SCRAM-SHA-512 \
  --broker-configs 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer allow.everyone.if.no.acl.found=true' 2>node.log &
"$SLUICE" cluster health --wait 60s
for bits in 256 512; do
  "$SLUICE" kafka-configs --alter --entity-type users --entity-name adminscram$bits --add-config "SCRAM-SHA-$bits=[password=admin-secret-$bits]"
done
"$SLUICE" topic create test-writer-0
./sasl.test -test.v
./kafka.test -test.v -test.run 'ACL|Scram|SASL|TLS'
./kafka.test -test.v -test.run '^TestWriter$/SASL'
`

func TestKafkaGosOwnSecurityTestsPass(t *testing.T) {
	tier.Full(t)
	dir := harness.WorkDir(t)
	const module = "github.com/segmentio/kafka-go"
	for _, args := range [][]string{
		{"mod", "init", "suite"},
		{"get", "-t", module + "@" + kafkaGoVersion, module + "/sasl@" + kafkaGoVersion},
		{"test", "-vet=off", "-c", "-o", "kafka.test", module},
		{"test", "-vet=off", "-c", "-o", "sasl.test", module + "/sasl"},
	} {
		c := exec.Command("go", args...)
		c.Dir = dir
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("go %q: %v\n%s", args, err, out)
		}
	}
	script := filepath.Join(dir, "run.sh")
	harness.WriteFile(t, script, kafkaGoScript)
	ctx, cancel := context.WithTimeout(t.Context(), suiteMax)
	defer cancel()
	c := harness.Sandboxed(ctx, t, script, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "SLUICE=" + harness.Binary(), "KAFKA_VERSION=4.0.0"})
	c.Dir = dir
	out, err := c.CombinedOutput()
	for _, name := range []string{"TestSASL", "TestUnsupportedSASLMechanism", "TestDialerTLS", "TestWriter/writing_a_message_with_SASL_Plain_authentication",
		"TestClientCreateACLs", "TestClientDescribeACLs", "TestClientDeleteACLs", "TestAlterUserScramCredentials", "TestDescribeUserScramCredentials"} {
		if !strings.Contains(string(out), "--- PASS: "+name+" ") {
			t.Errorf("%s has not passed", name)
		}
	}
	if err != nil || t.Failed() {
		t.Errorf("%v\n%s\n%s", err, out, harness.LastLines(filepath.Join(dir, "node.log"), 20))
	}
}

var (
	terminalColor   = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	rdkafkaChatter  = regexp.MustCompile(`.*(\| +DNS \||test\(s\) running).*\n`)
	rdkafkaSubtests = regexp.MustCompile(`\[ ([\w]+):\d+.*: (PASS|SKIP)`)
)

// rdkafkaDeniedEarly matches a race in test 0115, which assumes that its client fetches no metadata between
// a denying ACL and the next produce. If it does, the broker rightly denies the topic there.
var rdkafkaDeniedEarly = regexp.MustCompile(`do_test_producer.*"!err": produce\(\) failed: Broker: Topic authorization failed`)

// runRdkafka runs librdkafka's tests of these numbers ("0081,0135") over a protocol. conf has
// more of its properties. It returns how often each subtest has passed.
func runRdkafka(b harness.SecuredBrokers, numbers, protocol string, conf []string, env ...string) map[string]int {
	t := b.T
	t.Helper()
	b.Must(os.MkdirAll(filepath.Join(b.Dir, "bin"), 0o700))
	harness.ExpectExit(t, 0, "", "install-links", filepath.Join(b.Dir, "bin")) // the tests call kafka-acls.sh
	conf = append([]string{"bootstrap.servers=" + b.Values[protocol], "security.protocol=" + protocol, "ssl.ca.location=" + b.Values["truststore"]}, conf...)
	ctx, cancel := context.WithTimeout(t.Context(), suiteMax)
	defer cancel()
	dir := filepath.Join(peers.Home(t, "librdkafka"), "source", "tests")
	env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + b.Dir, "TESTS=" + numbers, "TEST_KAFKA_VERSION=4.2.0", "KAFKA_PATH=" + b.Dir, "BROKERS=" + b.Values["plaintext"],
		"RDKAFKA_TEST_CONF=" + b.File("test.conf", []byte(strings.Join(conf, "\n")+"\n")), "TEST_REPORT=" + filepath.Join(b.Dir, "report.json"),
		"CI=true", // its assertions about speed become warnings
	}, env...)
	run := func() ([]byte, error) {
		c := exec.CommandContext(ctx, filepath.Join(dir, "test-runner"), "-p1")
		c.Dir, c.SysProcAttr, c.Env = dir, harness.WithTheTest(), env
		return c.CombinedOutput()
	}
	raw, err := run()
	for tries := 1; tries < 3 && rdkafkaDeniedEarly.Match(raw); tries++ {
		t.Log("0115 was denied earlier than it expects, and runs again")
		raw, err = run()
	}
	out := rdkafkaChatter.ReplaceAllString(terminalColor.ReplaceAllString(string(raw), ""), "")
	log := b.File("librdkafka.log", []byte(out))
	for number := range strings.SplitSeq(numbers, ",") {
		if err != nil || !regexp.MustCompile(`\| `+number+`_\w+ +\| +PASSED`).MatchString(out) {
			t.Fatalf("librdkafka's test %s has not passed: %v\n%s", number, err, harness.LastLines(log, 60))
		}
	}
	passed := map[string]int{}
	for _, m := range rdkafkaSubtests.FindAllStringSubmatch(out, -1) {
		if m[2] == "PASS" {
			passed[m[1]]++
		} else {
			t.Log("skipped:", m[1])
		}
	}
	t.Log("passed:", numbers, passed)
	return passed
}

// slowToConnect returns the address of a proxy that waits before it connects to addr.
func slowToConnect(t *testing.T, addr string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			time.AfterFunc(250*time.Millisecond, func() {
				server, err := net.Dial("tcp", addr)
				if err != nil {
					_ = client.Close()
					return
				}
				go pipe(server, client)
				pipe(client, server)
			})
		}
	}()
	return l.Addr().String()
}

func rdkafkaLogin(mechanism string) []string {
	return []string{"sasl.mechanism=" + mechanism, "sasl.username=alice", "sasl.password=alice-secret"}
}

func TestLibrdkafkasOwnSecurityTestsPass(t *testing.T) {
	tier.Full(t)
	peers.Home(t, "librdkafka")
	// As in the clusters that these tests are written for, only ACLs restrict a user.
	serve := func(t *testing.T, nodes int, configs ...string) harness.SecuredBrokers {
		return harness.ServeSecuredBrokers(t, nodes, append(configs, "allow.everyone.if.no.acl.found=true", "super.users=User:admin")...)
	}
	const sessionLifetime = "connections.max.reauth.ms=10000" // the client renews a session in its last tenth
	want := func(t *testing.T, passed map[string]int, subtests ...string) {
		t.Helper()
		for _, name := range subtests {
			if passed[name] == 0 {
				t.Errorf("%s has not run", name)
			}
		}
	}
	t.Run("denied topics", func(t *testing.T) { // they skip themselves over any other protocol
		t.Parallel()
		runRdkafka(serve(t, 1), "0109,0115,0119", "plaintext", nil)
	})
	t.Run("administration", func(t *testing.T) {
		t.Parallel()
		want(t, runRdkafka(serve(t, 3), "0081", "sasl_ssl", rdkafkaLogin("SCRAM-SHA-512")), "do_test_CreateAcls", "do_test_DescribeAcls", "do_test_DeleteAcls",
			"do_test_UserScramCredentials", "do_test_DescribeTopics", "do_test_DescribeCluster", "do_test_DescribeConsumerGroups_with_authorized_ops")
	})
	t.Run("credentials", func(t *testing.T) {
		t.Parallel()
		b := serve(t, 3)
		for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256"} {
			want(t, runRdkafka(b, "0064,0135", "sasl_ssl", rdkafkaLogin(mechanism)), "do_test")
		}
	})
	t.Run("re-authentication", func(t *testing.T) {
		t.Parallel()
		want(t, runRdkafka(serve(t, 3, sessionLifetime), "0142", "sasl_ssl", rdkafkaLogin("SCRAM-SHA-256")),
			"do_test_consumer", "do_test_share_consumer", "do_test_producer", "do_test_txn_producer", "do_test_reauth_failure", "do_test_share_reauth_failure")
	})
	for clientAuth, version := range map[string]string{"requested": "TLSv1.3", "required": "TLSv1.2"} {
		t.Run("client certificates are "+clientAuth, func(t *testing.T) {
			t.Parallel()
			b := serve(t, 1, "ssl.client.auth="+clientAuth, "ssl.enabled.protocols="+version)
			// librdkafka reports a failed handshake under another code if the answer is there at its first read.
			b.Values["ssl"] = slowToConnect(t, b.Values["ssl"])
			in := func(name string) string { return filepath.Join(b.Dir, name) }
			runRdkafka(b, "0097", "ssl", []string{"ssl.key.location=" + in("alice.key"), "ssl.certificate.location=" + in("alice.crt"), "ssl.key.password=store-secret"},
				"SSL_client_auth="+clientAuth, "SSL_password=store-secret", "SSL_pkcs="+in("alice.p12"), "SSL_pub_pem="+in("alice.crt"), "SSL_pub_der="+in("alice.der"),
				"SSL_priv_pem="+in("localhost.key"), "SSL_ca_der="+in("ca.der"), "SSL_all_cas_pem="+in("ca.crt"))
		})
	}
	t.Run("OIDC", func(t *testing.T) {
		t.Parallel()
		key := idp.NewKey("first")
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"access_token": %q}`, key.Sign(idp.Claims("alice")))
		}))
		defer provider.Close()
		jwks := harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t)}.File("jwks.json", idp.JWKS(key))
		b := serve(t, 3, "listener.name.sasl_ssl.sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file://"+jwks,
			"sasl.oauthbearer.expected.audience="+idp.Audience, "sasl.oauthbearer.expected.issuer="+idp.Issuer, sessionLifetime)
		conf := []string{"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.method=oidc", "sasl.oauthbearer.client.id=alice",
			"sasl.oauthbearer.client.secret=" + idp.Secret, "sasl.oauthbearer.token.endpoint.url=" + provider.URL}
		// The other subtests are about how the client gets or rejects a token; some ask a cloud's metadata service.
		want(t, runRdkafka(b, "0126", "sasl_ssl", conf, "SUBTESTS=configuration: client_credentials", "VALID_OIDC_URL="+provider.URL),
			"do_test_produce_consumer_with_OIDC", "do_test_produce_share_consumer_with_OIDC")
		want(t, runRdkafka(b, "0142", "sasl_ssl", conf, "SUBTESTS=oauthbearer"), "do_test_oauthbearer", "do_test_share_oauthbearer")
	})
}
