package secure

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// kerberosSite is a KDC, a node with the topic orders, and the properties of the client flume.
type kerberosSite struct {
	*ticketNode
	kdc    *peers.Peer
	client []string
}

func startKerberosSite(t *testing.T) *kerberosSite {
	t.Helper()
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	kdc.KAdmin(t, "addprinc", "-randkey", "kafka/localhost")
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("kafka"), "kafka/localhost")
	s := &kerberosSite{kdc: kdc, client: kerberosClient(keytabEntry(kdc.Keytab("flume"), "flume@SLUICE.TEST"))}
	s.ticketNode = startTicketNode(t, []string{"KRB5_CONFIG=" + kdc.Values["krb5conf"]}, "connections.max.reauth.ms=2000",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+keytabEntry(kdc.Keytab("kafka"), "kafka/localhost@SLUICE.TEST"))
	s.sluice(t, true, "Created", s.client, "--create", "--topic", "orders")
	return s
}

// startAgent runs a Kafka source and a Kafka sink.
func (s *kerberosSite) startAgent(t *testing.T) *harness.Node {
	t.Helper()
	lines := []string{
		"a.sources=r", "a.channels=c", "a.sinks=k", "a.channels.c.type=memory", "a.sources.r.batchSize=100",
		"a.sources.r.type=org.apache.flume.source.kafka.KafkaSource", "a.sources.r.channels=c", "a.sources.r.kafka.topics=orders",
		"a.sinks.k.type=org.apache.flume.sink.kafka.KafkaSink", "a.sinks.k.channel=c", "a.sinks.k.allowTopicOverride=false",
		"a.sources.r.kafka.bootstrap.servers=" + s.addr, "a.sinks.k.kafka.bootstrap.servers=" + s.addr,
	}
	for _, property := range append(slices.Clone(s.client), "security.protocol=SASL_PLAINTEXT") {
		lines = append(lines, "a.sources.r.kafka.consumer."+property, "a.sinks.k.kafka.producer."+property)
	}
	harness.WriteFile(t, s.dir+"/flume.conf", strings.Join(lines, "\n"))
	c := harness.Command(nil, "agent", "-n", "a", "-f", s.dir+"/flume.conf", "--data", s.dir+"/agent", "--http", "127.0.0.1:0", "--ready-json")
	c.Env = s.env
	agent := harness.Start(t, s.dir+"/agent.log", c)
	agent.MustBeReady()
	return agent
}

// rotate changes a principal's key. install replaces its keytab by one with only the new key.
func (s *kerberosSite) rotate(t *testing.T, principal, keytab string) (install func()) {
	s.kdc.KAdmin(t, "ktadd", "-k", s.kdc.Keytab("next"), principal)
	return func() {
		if err := os.Rename(s.kdc.Keytab("next"), s.kdc.Keytab(keytab)); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *kerberosSite) kdcLogged(text string) int {
	log, _ := os.ReadFile(s.kdc.Dir + "/kdc.log")
	return strings.Count(string(log), text)
}

// commandsFail wants a command of each family to give the reason right after the brokers' addresses.
func (s *kerberosSite) commandsFail(t *testing.T, reason string) {
	t.Helper()
	servers := "127.0.0.1:" + harness.FreePort(t) + "," + s.addr // the first is down
	want := fmt.Sprintf("cannot connect to Kafka at %s: no Kerberos login as flume@SLUICE.TEST with %s: %s", servers, s.kdc.Keytab("flume"), reason)
	for _, command := range []string{"topic list", "kafka-topics --list"} {
		s.run(t, false, want, "", harness.Binary(), append(strings.Fields(command), "--bootstrap-server", servers, "--command-config", s.clientFile(s.client))...)
	}
}

func TestKerberosKeysAreRotatedUnderAnAgent(t *testing.T) {
	s := startKerberosSite(t)
	install := s.rotate(t, "flume", "flume")
	s.commandsFail(t, "the keytab's key is wrong")
	agent := s.startAgent(t)
	agent.UntilReason("source/r", "sink/k", "key is wrong")
	install()
	agent.UntilReady()
	if n := s.kdcLogged("PREAUTH_FAILED"); n != 3 {
		t.Errorf("two commands and an agent presented the stale key %d times, want 3", n)
	}

	tickets := s.kdcLogged("for kafka/localhost")
	s.rotate(t, "kafka/localhost", "kafka")()
	s.audited(t, `"ok":false`, "no key in the keytab decrypts")
	harness.Until(t, "the agent replaces its ticket", func() bool { return s.kdcLogged("for kafka/localhost") > tickets })
	agent.UntilReady()
}

func TestASilentKerberosKDCIsNotTakenForASilentBroker(t *testing.T) {
	s := startKerberosSite(t)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	// The timeout is longer than any wait for a broker.
	conf := fmt.Sprintf("[libdefaults]\nrequest_timeout = 7s\n[realms]\nSLUICE.TEST = {\nkdc = udp/%s\n}\n", silent.LocalAddr())
	harness.WriteFile(t, s.dir+"/krb5.conf", conf)
	s.env = append(s.env, "KRB5_CONFIG="+s.dir+"/krb5.conf")

	const reason = "no KDC of realm SLUICE.TEST is reachable"
	agent := s.startAgent(t)
	s.commandsFail(t, reason)
	s.run(t, false, reason, "", harness.Binary(), "validate", "--connect", "--connect-timeout", "2s", s.dir+"/flume.conf")
	agent.UntilReason("source/r", "sink/k", reason)
	if agent.Said("no answer within") > 0 {
		t.Errorf("the agent reports it as a failure of the broker:\n%s", agent.Messages())
	}
	harness.WriteFile(t, s.dir+"/krb5.conf", conf+"SLUICE.TEST = {\nkdc = "+s.kdc.Values["address"]+"\n}\n")
	agent.UntilReady()
}
