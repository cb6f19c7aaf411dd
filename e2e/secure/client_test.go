package secure

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAgentsAndCommandsUseASecuredApacheKafka(t *testing.T) {
	tier.Full(t)
	values := peers.Start(t, "kafka").Values
	useSecuredBrokers(t, values)
}

func TestAgentsAndCommandsUseASecuredNode(t *testing.T) {
	tier.Full(t)
	useSecuredBrokers(t, harness.ServeSecuredBrokers(t, 1).Values)
}

func useSecuredBrokers(t *testing.T, values map[string]string) {
	run := func(name string, test func(harness.SecuredBrokers)) {
		t.Run(name, func(t *testing.T) { test(harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t), Values: values}) })
	}
	run("refusals name the next step", refusalsNameTheNextStep)
	run("commands need only the ACLs of Kafka's tools", commandsNeedOnlyTheirACLs)
	run("an agent waits out refusals and loses nothing", anAgentWaitsOutRefusals)
}

func refusalsNameTheNextStep(b harness.SecuredBrokers) {
	to := func(listener string) string { return "bootstrap.servers=" + b.Values[listener] }
	b.IssueCertificates() // a foreign CA
	for _, c := range []struct {
		want  string
		lines []string
	}{
		{"check the credentials", []string{"sasl.jaas.config=" + harness.ScramEntry("alice", "wrong-secret")}},
		{"check the credentials", []string{"sasl.jaas.config=" + harness.ScramEntry("alice", "wrong-secret"), "sasl.mechanism=PLAIN"}},
		{"set ssl.truststore.location", []string{"ssl.truststore.location=" + filepath.Join(b.Dir, "ca.crt")}},
		{"set security.protocol to SSL or SASL_SSL", []string{"security.protocol=PLAINTEXT"}},
		{"if the listener requires SASL", []string{"security.protocol=SSL"}},
		{"if the listener requires SASL", []string{"security.protocol=PLAINTEXT", to("sasl_plaintext")}},
		{"if the listener has no TLS", []string{to("sasl_plaintext")}},
		{"if the listener has no TLS", []string{to("plaintext")}},
		{"the listener does not use SASL", []string{to("ssl")}},
	} {
		_, errs, code := harness.Call(b.T, "topic", "list", "--command-config", b.ClientProperties("alice", c.lines...))
		if code != 69 || !strings.Contains(errs, c.want) || strings.Contains(errs, "-secret") {
			b.T.Errorf("with %q: exit %d, %s; want 69 and %q", c.lines, code, errs, c.want)
		}
	}
}

// Each command is refused without ACLs, and works with those that Kafka's tool needs for the same.
func commandsNeedOnlyTheirACLs(b harness.SecuredBrokers) {
	const read, group = "read topic t", "read group g"
	for _, c := range []struct {
		command, prints string
		acls            []string
	}{
		{"topic create t --partitions 1", "created", []string{"create topic t"}},
		{"topic produce t", "", []string{"write topic t"}},
		{"kafka-console-producer --topic t", "", []string{"write topic t"}},
		{"topic produce t --property transactional.id=x", "", []string{"write topic t", "write transactional_id x"}},
		{"bench produce --topic t --records 10", "RECORDS", []string{"write topic t"}},
		{"bench consume --topic t", "RECORDS", []string{read}},
		{"topic consume t --exit", "hello", []string{read}},
		{"topic consume t --exit --group g", "hello", []string{read, group}},
		{"kafka-console-consumer --topic t --group h --from-beginning --max-messages 1", "hello", []string{read, "read group h"}},
		{"kafka-get-offsets --topic t", "t:0:", []string{"describe topic t"}},
		{"topic describe t", "PARTITION", []string{"describe topic t", "describe_configs topic t"}},
		{"kafka-topics --describe --topic t", "Leader", []string{"describe topic t", "describe_configs topic t"}},
		{"topic alter t --config retention.ms=9000000", "altered", []string{"alter_configs topic t"}},
		{"kafka-configs --describe --topic t", "retention.ms", []string{"describe topic t", "describe_configs topic t"}},
		{"scale topic t --partitions 2", "2 partitions", []string{"alter topic t"}},
		{"group describe g", "LAG", []string{"describe group g", "describe topic t"}},
		{"kafka-consumer-groups --describe --group g", "LAG", []string{"describe group g", "describe topic t"}},
		{"group seek g --to start", "AFTER", []string{read, group}},
		{"kafka-consumer-groups --delete-offsets --group g --topic t", "deleted", []string{read, "delete group g"}},
		{"group delete h --yes", "deleted", []string{"delete group h"}},
		{"topic trim t --before 1 --partition 0 --yes", "starts at 1", []string{"delete topic t"}},
		{"topic delete t --yes", "deleted", []string{"delete topic t"}},
	} {
		args := append(strings.Fields(c.command), "--command-config", b.ClientProperties("bob"))
		b.AllowOnly("User:bob")
		_, errs, code := harness.CallWith(b.T, "hello\n", args...)
		hidden := strings.Contains(errs, "does not exist") || strings.Contains(errs, "could not match") // as Kafka's tools, which list topics first
		if code != 1 || !hidden && !strings.Contains(errs, "_AUTHORIZATION_FAILED; grant") {
			b.T.Errorf("%s without ACLs: exit %d, %s", c.command, code, errs)
		}
		b.AllowOnly("User:bob", c.acls...)
		if out, errs, code := harness.CallWith(b.T, "hello\n", args...); code != 0 || !strings.Contains(out, c.prints) || strings.Contains(errs, "warning") {
			b.T.Errorf("%s with %q: exit %d\n%s%s", c.command, c.acls, code, out, errs)
		}
	}
	b.AllowOnly("User:CN=alice", "create topic mutual")
	mutual := b.ClientProperties("bob", "bootstrap.servers="+b.Values["ssl"], "security.protocol=SSL", "ssl.keystore.location="+b.Values["keystore"])
	if _, errs, code := harness.Call(b.T, "topic", "create", "mutual", "--command-config", mutual); code != 0 {
		b.T.Errorf("with a client certificate: exit %d, %s", code, errs)
	}
	if out, errs, _ := harness.Call(b.T, "topic", "list", "--command-config", mutual); strings.Contains(out, "mutual") || !strings.Contains(out, "NAME") {
		b.T.Errorf("the list of a user who may describe nothing: %s%s", out, errs)
	}
}

// The source has its own login and truststore. The channel and the sink have those of the JVM.
func anAgentWaitsOutRefusals(b harness.SecuredBrokers) {
	t := b.T
	r := harness.NewRelay(t, b.Dir, b.Values["plaintext"])
	r.Create(1, "in", "mid", "out")
	conf := strings.ReplaceAll(harness.RelayConf, "ADDR", b.Values["sasl_ssl"])
	const source = "a.sources.r.kafka.consumer."
	for _, prefix := range []string{source, "a.channels.c.kafka.producer.", "a.channels.c.kafka.consumer.", "a.sinks.k.kafka.producer."} {
		conf += prefix + "security.protocol = SASL_SSL\n" + prefix + "sasl.mechanism = SCRAM-SHA-256\n"
	}
	conf += source + "sasl.jaas.config = " + harness.ScramEntry("alice", "alice-secret") + "\n" + source + "auto.offset.reset = earliest\n"
	file := b.File("relay.conf", []byte(conf))
	jvm := func(password string) []string {
		login := b.File("jaas.conf", fmt.Appendf(nil, "KafkaClient {\n  %s\n};\n", harness.ScramEntry("alice", password)))
		return []string{"-Djava.security.auth.login.config=" + login, "-Djavax.net.ssl.trustStore=" + b.JavaTruststore(), "-Djavax.net.ssl.trustStorePassword=store-secret"}
	}
	validate := func(password string, wanted ...string) {
		t.Helper()
		out, errs, code := harness.Call(t, append([]string{"validate", "--connect", file}, jvm(password)...)...)
		missing := slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(out+errs, w) })
		if missing || (code == 0) != (len(wanted) == 0) || strings.Contains(out+errs, "-secret") {
			t.Errorf("validate --connect: exit %d, want %q\n%s%s", code, wanted, out, errs)
		}
	}
	acls := []string{"read topic in", "read group flume", "write topic mid", "read topic mid", "read group channel", "write topic out", "describe topic out", "describe topic in"}
	allBut := func(rule string) {
		b.AllowOnly("User:alice", slices.DeleteFunc(slices.Clone(acls), func(r string) bool { return r == rule })...)
	}

	sent := r.Send(0, 5)
	validate("wrong-secret", "SASL_AUTHENTICATION_FAILED", "topic in: TOPIC_AUTHORIZATION_FAILED")
	r.StartAgent(jvm("wrong-secret")...)
	r.AwaitUnready("source/r", "channel/c", "sink/k")
	r.Agent.UntilReason("the broker refused the login", "cannot read topic in: TOPIC_AUTHORIZATION_FAILED; grant")
	allBut("read group flume")
	validate("alice-secret", "cannot join group flume: GROUP_AUTHORIZATION_FAILED")
	r.Agent.UntilReason("cannot join group flume: GROUP_AUTHORIZATION_FAILED; grant")
	r.Agent.Stop()

	allBut("write topic out")
	validate("alice-secret", "may not write topic out")
	r.StartAgent(jvm("alice-secret")...)
	r.Agent.UntilReason("produce to out: TOPIC_AUTHORIZATION_FAILED; grant")
	allBut("")
	validate("alice-secret")
	r.Arrive("once the sink may write", sent)

	for _, c := range [][2]string{{"write topic mid", "produce to topic mid: TOPIC_AUTH"}, {"read topic in", "cannot read in"}, {"read group channel", "cannot join group channel"}} {
		r.AwaitReady()
		allBut(c[0])
		sent = r.Send(0, 5)
		r.Agent.UntilReason(c[1])
		allBut("")
		r.Arrive("after "+c[0]+" was revoked and granted again", sent)
	}
	r.AwaitReady()
	r.Agent.Stop()
	if r.Agent.Said("-secret") > 0 {
		t.Error("the agent logged a password")
	}
}

func TestAKafkaSinkTrustsTheJVMsTruststore(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := harness.ServeSecuredBrokers(t, 1)
	conf := b.File("a.conf", []byte(`a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = seq
a.sources.r.totalEvents = 1
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.k.kafka.topic = out
a.sinks.k.kafka.producer.security.protocol = SSL
a.sinks.k.channel = c
a.sinks.k.kafka.bootstrap.servers = `+b.Values["ssl"]))
	if out, errs, _ := harness.Call(t, "validate", "--connect", conf); !strings.Contains(out+errs, "unknown authority") {
		t.Errorf("without a truststore: %s%s", out, errs)
	}
	harness.Start(t, filepath.Join(b.Dir, "agent.log"), harness.Command(nil, "agent", "-n", "a", "-f", conf, "--data", filepath.Join(b.Dir, "agent"), "--http", "127.0.0.1:0", "--ready-json",
		"-Djavax.net.ssl.trustStore="+b.JavaTruststore(), "-Djavax.net.ssl.trustStorePassword=store-secret")).MustBeReady()
	harness.Until(t, "the event is in the topic", func() bool {
		out, _, _ := harness.Call(t, "topic", "consume", "out", "--exit", "--command-config", b.ClientProperties("admin"))
		return out == "0\n"
	})
}
