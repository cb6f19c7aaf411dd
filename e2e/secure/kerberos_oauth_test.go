package secure

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const oauthClasses = "org.apache.kafka.common.security.oauthbearer."

func keytabEntry(keytab, principal string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal=%q;", keytab, principal)
}

func kerberosClient(entry string) []string {
	return []string{"sasl.mechanism=GSSAPI", "sasl.kerberos.service.name=kafka", "sasl.jaas.config=" + entry}
}

// oauthServer is what sluice and Apache Kafka both need on a listener called SASL_PLAINTEXT.
func oauthServer(p *idp.Provider) []string {
	const prefix = "listener.name.sasl_plaintext."
	return []string{
		prefix + "sasl.enabled.mechanisms=OAUTHBEARER",
		prefix + "oauthbearer.sasl.server.callback.handler.class=" + oauthClasses + "OAuthBearerValidatorCallbackHandler",
		prefix + "oauthbearer.sasl.jaas.config=" + oauthEntry(p, "unsecuredLoginStringClaim_sub=unused"),
		"sasl.oauthbearer.jwks.endpoint.url=" + p.JWKSURL,
		"sasl.oauthbearer.expected.audience=" + idp.Audience, "sasl.oauthbearer.expected.issuer=" + idp.Issuer,
	}
}

func oauthEntry(p *idp.Provider, options string) string {
	return fmt.Sprintf("%sOAuthBearerLoginModule required ssl.truststore.type=PEM ssl.truststore.location=%q %s;", oauthClasses, p.Truststore, options)
}

func oauthClient(p *idp.Provider, url, id string) []string {
	return []string{
		"sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=" + url, "sasl.jaas.config=" + oauthEntry(p, "extension_pool=a"),
		"sasl.login.callback.handler.class=" + oauthClasses + "OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.client.credentials.client.id=" + id, "sasl.oauthbearer.client.credentials.client.secret=" + idp.Secret,
	}
}

// ticketNode is a node with a SASL_PLAINTEXT listener, which it advertises as localhost.
type ticketNode struct {
	*harness.Node
	dir, addr string
	env       []string // of the node and its clients
	jvm       []string
}

func startTicketNode(t *testing.T, env []string, properties ...string) *ticketNode {
	t.Helper()
	dir, port := harness.WorkDir(t), harness.FreePort(t)
	n := &ticketNode{dir: dir, addr: "localhost:" + port, env: append(os.Environ(), append(env, "HOME="+dir)...)}
	harness.WriteFile(t, dir+"/server.properties", strings.Join(append(properties, "log.dirs="+dir+"/data",
		"listeners=SASL_PLAINTEXT://127.0.0.1:"+port, "advertised.listeners=SASL_PLAINTEXT://"+n.addr), "\n"))
	c := harness.Command(nil, "serve", "--server-properties", dir+"/server.properties", "--http", "127.0.0.1:0", "--audit-log", dir+"/audit.log", "--ready-json")
	c.Env = n.env
	n.Node = harness.Start(t, dir+"/node.log", c)
	n.MustBeReady()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.Messages(), harness.LastLines(dir+"/audit.log", 10))
		}
	})
	return n
}

func (n *ticketNode) clientFile(properties []string) string {
	path := n.dir + "/client.properties"
	harness.WriteFile(n.T, path, "security.protocol=SASL_PLAINTEXT\n"+strings.Join(properties, "\n"))
	return path
}

// run fails the test unless the program succeeds exactly if ok, and prints want.
func (n *ticketNode) run(t *testing.T, ok bool, want, input, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.JavaMax)
	defer cancel()
	c := exec.CommandContext(ctx, program, args...)
	c.Env, c.Stdin, c.SysProcAttr = n.env, strings.NewReader(input), harness.WithTheTest()
	out, err := c.CombinedOutput()
	if (err == nil) != ok || !strings.Contains(string(out), want) || strings.Contains(string(out), idp.Secret) {
		t.Fatalf("%s %q: %v; want success: %v, with %q and no secret\n%s", program, args, err, ok, want, out)
	}
	return string(out)
}

func (n *ticketNode) sluice(t *testing.T, ok bool, want string, properties []string, args ...string) {
	t.Helper()
	n.run(t, ok, want, "", harness.Binary(), append([]string{"kafka-topics", "--bootstrap-server", n.addr, "--command-config", n.clientFile(properties)}, args...)...)
}

// java runs one of Apache Kafka's tools.
func (n *ticketNode) java(t *testing.T, ok bool, want string, properties []string, tool string, args ...string) string {
	t.Helper()
	all := append([]string{"-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"}, n.jvm...)
	all = append(all, "-cp", peers.Home(t, "kafka")+"/lib/*", "org.apache.kafka.tools."+tool, "--bootstrap-server", n.addr, "--command-config", n.clientFile(properties))
	return n.run(t, ok, want, "", "java", append(all, args...)...)
}

// audited waits for a line of the audit log with all the texts.
func (n *ticketNode) audited(t *testing.T, texts ...string) {
	t.Helper()
	harness.Until(t, fmt.Sprintf("the audit log has %q", texts), func() bool {
		log, _ := os.ReadFile(n.dir + "/audit.log")
		for line := range strings.Lines(string(log)) {
			found := true
			for _, text := range texts {
				found = found && strings.Contains(line, text)
			}
			if found {
				return true
			}
		}
		return false
	})
}

func (n *ticketNode) wantReauthentication(t *testing.T) {
	t.Helper()
	if !regexp.MustCompile(`(?m)^sluice_sasl_reauthentications_total\S* [1-9]`).MatchString(n.Get("/metrics")) {
		t.Error("the client never re-authenticated")
	}
}

func TestKerberosLoginsToAListener(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	kdc.KAdmin(t, "addprinc", "-randkey", "kafka/localhost")
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("kafka"), "kafka/localhost")
	cache := filepath.Join(t.TempDir(), "cache")
	n := startTicketNode(t, []string{"KRB5_CONFIG=" + kdc.Values["krb5conf"], "KRB5CCNAME=FILE:" + cache},
		"sasl.kerberos.service.name=kafka", "connections.max.reauth.ms=2000",
		"sasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](short@.*)s/@.*/-lived//U,DEFAULT",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+keytabEntry(kdc.Keytab("kafka"), "kafka/localhost@SLUICE.TEST"))
	n.jvm = []string{"-Djava.security.krb5.conf=" + kdc.Values["krb5conf"]}
	flume := kerberosClient(keytabEntry(kdc.Keytab("flume"), "flume@SLUICE.TEST"))

	n.sluice(t, true, "Created", flume, "--create", "--topic", "orders")
	n.audited(t, `"ok":true`, `"User:flume"`, "GSSAPI")
	n.sluice(t, true, "orders", kerberosClient(keytabEntry(kdc.Keytab("short"), "short")), "--list")
	n.audited(t, `"ok":true`, `"User:SHORT-LIVED"`)
	n.sluice(t, false, "SASL_AUTHENTICATION_FAILED", kerberosClient(keytabEntry(kdc.Keytab("visitor"), "visitor@OTHER.TEST")), "--list")
	n.audited(t, `"ok":false`, "visitor@OTHER.TEST", "no rule")
	n.sluice(t, false, "SASL_AUTHENTICATION_FAILED", append(flume, "sasl.kerberos.service.name=hdfs"), "--list")
	n.audited(t, `"ok":false`, "hdfs/localhost")

	cached := kerberosClient("com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;")
	n.env = append(n.env, "KRB5_CONFIG=", "KAFKA_OPTS="+n.jvm[0])
	n.sluice(t, false, "run kinit", cached, "--list")
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("kafka"), "kafka/localhost") // new keys, while the node runs
	kdc.KInit(t, "-c", cache, "-kt", kdc.Keytab("flume"), "flume")
	n.sluice(t, true, "orders", cached, "--list")

	t.Run("Java", func(t *testing.T) {
		n.java(t, true, "100 records sent", flume, "ProducerPerformance", "--topic", "orders", "--num-records", "100", "--record-size", "10", "--throughput", "10")
		n.wantReauthentication(t)
	})
	t.Run("kcat", func(t *testing.T) {
		if _, err := exec.LookPath("kcat"); err != nil {
			t.Skip("skipped: there is no kcat")
		}
		n.env = append(n.env, "KRB5_CONFIG="+kdc.Values["krb5conf"], "SASL_PATH="+peers.Home(t, "cyrus-gssapi")+"/sasl2")
		args := []string{"-b", n.addr, "-t", "orders", "-X", "broker.address.family=v4", "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.kerberos.min.time.before.relogin=0"}
		n.run(t, true, "", "from-kcat\n", "kcat", append(args, "-P")...)
		n.run(t, true, "from-kcat", "", "kcat", append(args, "-C", "-e")...)
	})
}

func pingWithToken(t *testing.T, addr, token string) error {
	t.Helper()
	client := harness.NewClient(t, kgo.SeedBrokers(addr), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	defer client.Close()
	return client.Ping(t.Context())
}

func TestOAuthLoginsToAListener(t *testing.T) {
	tier.Long(t)
	p := idp.Start(t, 4*time.Second)
	n := startTicketNode(t, nil, oauthServer(p)...)
	fileURL := "file:" + n.dir + "/token"
	n.jvm = []string{"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + p.TokenURL + "," + fileURL}

	n.sluice(t, true, "Created", oauthClient(p, p.TokenURL, "alice"), "--create", "--topic", "orders")
	n.audited(t, `"ok":true`, `"User:alice"`, "OAUTHBEARER")
	for reason, token := range map[string]string{
		`algorithm \"none\"`:  idp.Unsigned("none", p.ID, idp.Claims("alice")) + ".",
		`audience is \"web\"`: p.Sign(idp.Claims("alice", "aud", "web")),
	} {
		harness.WriteFile(t, n.dir+"/token", token)
		n.sluice(t, false, "SASL_AUTHENTICATION_FAILED", oauthClient(p, fileURL, ""), "--list")
		n.audited(t, `"ok":false`, reason)
	}
	// franz-go's own mechanism hangs up at the error challenge.
	if err := pingWithToken(t, n.addr, p.Sign(idp.Claims("mallory", "iss", "elsewhere"))); err == nil {
		t.Error("a token of another issuer was accepted")
	}
	n.audited(t, `"ok":false`, `"User:mallory"`, "issuer")

	t.Run("Java", func(t *testing.T) {
		tier.Full(t)
		harness.WriteFile(t, n.dir+"/token", p.Sign(idp.Claims("eve", "aud", "web")))
		n.java(t, false, "SaslAuthenticationException", oauthClient(p, fileURL, "unused"), "TopicCommand", "--list")
		n.audited(t, `"ok":false`, `"User:eve"`, "audience")
		bob := append(oauthClient(p, p.TokenURL, "bob"), "sasl.login.refresh.min.period.seconds=0", "sasl.login.refresh.buffer.seconds=0", "sasl.login.refresh.window.factor=0.5")
		n.java(t, true, "100 records sent", bob, "ProducerPerformance", "--topic", "orders", "--num-records", "100", "--record-size", "10", "--throughput", "10")
		n.audited(t, `"ok":true`, `"User:bob"`)
		n.wantReauthentication(t)
	})
	for _, file := range []string{"/audit.log", "/node.log"} {
		if log, _ := os.ReadFile(n.dir + file); strings.Contains(string(log), "eyJ") {
			t.Errorf("%s holds a token:\n%s", file, log)
		}
	}
}

// The agent's Kafka source, channel and sink all log in. Sessions last three seconds, the
// principal short's tickets eight and tokens four, so each is replaced while records flow.
func TestAnAgentUsesApacheKafkaByKerberosAndOAuth(t *testing.T) {
	tier.Full(t)
	p := idp.Start(t, 4*time.Second)
	k := peers.Start(t, "kafka-kerberos", "JAVA_TOOL_OPTIONS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+p.JWKSURL,
		"KAFKA_PEER_PROPERTIES="+strings.Join(append(oauthServer(p), "connections.max.reauth.ms=3000"), "\n"))
	jaasFile := filepath.Join(t.TempDir(), "jaas.conf")
	harness.WriteFile(t, jaasFile, "KafkaClient {\n"+keytabEntry(k.Keytab("short"), "short@SLUICE.TEST")+"\n};\n")
	for _, c := range []struct {
		listener   string
		properties []string
		flags      []string
		outage     func(begins bool) // of the KDC or the provider
	}{
		{"sasl_ssl", []string{"ssl.truststore.location=" + k.Values["truststore"], "sasl.kerberos.service.name=kafka"},
			[]string{"-Djava.security.auth.login.config=" + jaasFile, "-Djava.security.krb5.conf=" + k.Values["krb5conf"]},
			func(begins bool) {
				if begins {
					k.Kill(t, "kdc")
				} else {
					k.Restart(t, "kdc")
				}
			}},
		{"sasl_plaintext", oauthClient(p, p.TokenURL, "short"), nil, p.Down.Store},
	} {
		t.Run(c.listener, func(t *testing.T) {
			r := harness.NewRelay(t, harness.WorkDir(t), k.Values["plaintext"])
			conf := strings.ReplaceAll(strings.ReplaceAll(harness.RelayConf, "PLAINTEXT://", ""), "ADDR", k.Values[c.listener])
			for _, client := range []string{"sources.r.kafka.consumer", "channels.c.kafka.consumer", "channels.c.kafka.producer", "sinks.k.kafka.producer"} {
				for _, property := range append(c.properties, "security.protocol="+strings.ToUpper(c.listener)) {
					conf += "a." + client + "." + property + "\n"
				}
			}
			harness.WriteFile(t, r.Dir+"/relay.conf", conf+"a.sources.r.kafka.consumer.auto.offset.reset = earliest\n")
			r.Create(1, "in", "mid", "out")
			r.StartAgent(c.flags...)
			r.AwaitReady()
			sent, warnings := map[string]bool{}, r.Agent.Said("WARN") // a new Kafka has no coordinator at first
			for began := time.Now(); time.Since(began) < 12*time.Second; time.Sleep(500 * time.Millisecond) {
				maps.Copy(sent, r.Send(0, 5))
			}
			r.Arrive("across several sessions", sent)
			if r.Agent.Said("WARN") > warnings {
				t.Errorf("replacing credentials was not seamless:\n%s", r.Agent.Messages())
			}
			c.outage(true)
			r.AwaitUnready("source/r", "channel/c", "sink/k")
			sent = r.Send(0, 5)
			c.outage(false)
			r.Arrive("after an outage that outlasted the credentials", sent)
			r.AwaitReady()
			r.Agent.Stop()
			for _, topic := range []string{"in", "mid", "out"} {
				r.Delete(topic)
			}
		})
	}
}
