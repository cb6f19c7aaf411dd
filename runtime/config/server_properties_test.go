package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/config"
)

type words = map[string]string

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// readProperties reads a server.properties as sluice serve does. flags are NAME=VALUE.
func readProperties(t *testing.T, text string, environ []string, flags ...string) (config.Node, map[string]config.Origin, error) {
	t.Helper()
	in := config.Input{Standard: words{"http": "127.0.0.1:8484"}, Environ: environ, Flags: words{"server-properties": writeFile(t, "s.properties", text)}}
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		in.Flags[name] = value
	}
	n, list, err := config.Read(in)
	origins := map[string]config.Origin{}
	for _, o := range list {
		origins[o.Name] = o
	}
	return n, origins, err
}

const (
	combined = "process.roles=broker,controller\ncontroller.listener.names=C\nlisteners=B://:9092,C://:9093\ninter.broker.listener.name=B\n"
	plain    = "listener.security.protocol.map=B:PLAINTEXT,C:PLAINTEXT\n"
	voters   = "controller.quorum.voters=2@b:9093,1@a:9093,3@c:9093\nnode.id=2\n"
	onlyB    = "process.roles=broker\ncontroller.listener.names=C\nlisteners=B://d:9092\ninter.broker.listener.name=B\nnode.id=4\n"
)

func TestAServerPropertiesBecomesSettings(t *testing.T) {
	for name, c := range map[string]struct {
		text  string
		flags []string
		want  words
	}{
		"Kafka's defaults": {"num.io.threads=8", nil, words{
			"kafka": "PLAINTEXT://:9092", "auto-create-topics": "true", "num-partitions": "1", "group-initial-rebalance-delay": "3000ms",
			"flush": "always", "default-replication-factor": "0", "data": "",
		}},
		"one node": {"broker.id = 7 \nlisteners=plaintext://localhost:1,SSL://[::1]:2\nadvertised.listeners=SSL://k.example:3\nlog.dirs=/a, /b\nbroker.rack:r1\nauto.create.topics.enable=FALSE", nil, words{
			"node": "n7", "kafka": "PLAINTEXT://localhost:1,SSL://[::1]:2", "kafka-advertise": "PLAINTEXT://localhost:1,SSL://k.example:3",
			"data": "/a", "rack": "r1", "auto-create-topics": "false",
		}},
		"UTF-16":           {"\xff\xfen\x00o\x00d\x00e\x00.\x00i\x00d\x00=\x005\x00\r\x00\n\x00", nil, words{"node": "n5"}},
		"before listeners": {"broker.id=0\nhost.name=127.0.0.1\nport=1\nadvertised.host.name=k\nzookeeper.connect=z:2181", nil, words{"broker-id": "1000000", "kafka": "PLAINTEXT://127.0.0.1:1", "kafka-advertise": "PLAINTEXT://k:1"}},
		"flags win":        {"listeners=PLAINTEXT://:1\nadvertised.listeners=PLAINTEXT://k:1\nlog.dir=/a", []string{"kafka=127.0.0.1:0", "data=/b"}, words{"kafka": "127.0.0.1:0", "kafka-advertise": "", "data": "/b"}},
		"voters": {combined + plain + voters, nil, words{
			"kafka": "B://:9092", "cluster": ":9093", "cluster-advertise": "b:9093", "routes": "nats://a:9093,nats://c:9093", "bootstrap": "n1,n2,n3", "bootstrap-expect": "3", "http": "127.0.0.1:8484",
		}},
		"voters on one machine": {combined + plain + "node.id=1\ncontroller.quorum.voters=0@localhost:1,1@localhost:9093,2@127.0.0.1:3", []string{"broker-id=2"}, words{
			"cluster": "127.0.0.1:9093", "bootstrap": "n1,n2,n0", "http": "127.0.0.1:8485",
		}},
		"the only voter":      {combined + plain + "node.id=1\ncontroller.quorum.voters=1@a:9093", nil, words{"cluster": "", "bootstrap": ""}},
		"that lets others in": {combined + plain + "node.id=1\ncontroller.quorum.voters=1@a:9093", []string{"bootstrap=n1"}, words{"cluster": ":9093", "routes": ""}},
		"the lowest address starts": {combined + plain + "node.id=5\ncontroller.quorum.bootstrap.servers=b.example:9093,a.example:9093\nadvertised.listeners=C://a.example:9093", nil, words{
			"bootstrap": "n5", "bootstrap-expect": "2", "routes": "nats://b.example:9093", "default-replication-factor": "1",
		}},
		"three addresses": {combined + plain + "node.id=5\ncontroller.quorum.bootstrap.servers=a.example:9093,b.example:9093,c.example:9093\nadvertised.listeners=C://a.example:9093", nil, words{
			"default-replication-factor": "3",
		}},
		"loopback addresses on one port": {combined + plain + "node.id=2\ncontroller.quorum.bootstrap.servers=127.0.1.1:9093,127.0.1.2:9093\nadvertised.listeners=C://127.0.1.2:9093", nil, words{
			"bootstrap": "", "cluster": "127.0.1.2:9093", "routes": "nats://127.0.1.1:9093",
		}},
		"fewer expected":      {combined + plain + voters, []string{"bootstrap-expect=2"}, words{"bootstrap-expect": "2"}},
		"the others join":     {combined + plain + "node.id=6\ncontroller.quorum.bootstrap.servers=b.example:9093,a.example:9093\nadvertised.listeners=C://b.example:9093", nil, words{"bootstrap": ""}},
		"unlisted nodes join": {combined + plain + "node.id=6\ncontroller.quorum.bootstrap.servers=a.example:9093", nil, words{"bootstrap": "", "routes": "nats://a.example:9093"}},
		"a broker":            {onlyB + plain + "controller.quorum.voters=1@a.example:9093", nil, words{"bootstrap": "", "cluster": "d:9093", "routes": "nats://a.example:9093"}},
		"beside a voter":      {onlyB + plain + "controller.quorum.voters=1@d:9093", nil, words{"cluster": "d:0", "cluster-advertise": "d:0", "http": "127.0.0.1:0"}},
	} {
		_, got, err := readProperties(t, c.text, nil, c.flags...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for setting, want := range c.want {
			if got[setting].Value != want {
				t.Errorf("%s: %s is %q, want %q", name, setting, got[setting].Value, want)
			}
		}
	}
}

func TestAServerPropertiesYieldsToOtherConfigsAndNamesItsLines(t *testing.T) {
	n, origins, err := readProperties(t, "# c\nlog.retention.hours=1\nmessage.max.bytes=5\nnum.partitions=3\nsuper.users=User:a\n"+
		"num.io.threads=8\nmetric.reporters=x.Y\nunclean.leader.election.enable=true\nlog.retention.hour=1\nsecurity.protocol=SSL\nopts=x\nssl.keystore.location=/k", nil, "broker-configs=log.retention.hours=2", "super-users=User:b")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(n.Kafka.Configs); got != "map[log.retention.hours:2 message.max.bytes:5 num.io.threads:8 ssl.keystore.location:/k super.users:User:b]" {
		t.Errorf("configs are %s", got)
	}
	if from := origins["num-partitions"].From; !strings.HasSuffix(from, "s.properties:4") {
		t.Errorf("num-partitions comes from %s, want line 4", from)
	}
	warnings := strings.Join(n.ServerProperties.Warnings(), "\n")
	for _, want := range []string{"no effect here: num.io.threads, metric.reporters, ssl.keystore.location", "unclean.leader.election.enable is always false", `did you mean "log.retention.hours"`} {
		if !strings.Contains(warnings, want) || strings.Count(warnings, "num.io.threads") != 1 {
			t.Errorf("the warnings lack %q, or repeat a key:\n%s", want, warnings)
		}
	}
}

func TestAServerPropertiesThatWouldMisleadIsRefusedAtItsLine(t *testing.T) {
	const entry = "listener.name.sasl_ssl.plain.sasl.jaas.config=M required"
	for text, want := range map[string]string{
		"":                                   "sets nothing",
		"node.id=1\nnum.partitions=x":        ":2:1: error[SL0401]: num.partitions is a whole number",
		"node.id=-5":                         ":1:1: error[SL0401]: node.id is a number from 0",
		"authorizer.class.name=a.Ranger":     ":1:1: error[SL0402]",
		"principal.builder.class=a.B":        "plug-ins cannot be loaded",
		"create.topic.policy.class.name=a.B": "plug-ins cannot be loaded",
		"autorizer.class.name=x":             `did you mean "authorizer.class.name"`,
		"listeners=SSL://:1\nssl.client.authh=required":                  "unknown security config",
		"listeners=SSL://:1\nlistener.name.ext.ssl.client.auth=required": "there is no listener EXT",
		"listeners=EXT://:1":                         "EXT has no security protocol",
		"listeners=localhost:9092":                   "NAME://HOST:PORT",
		"advertised.listeners=SSL://a:1":             "not in listeners",
		"advertised.listeners=PLAINTEXT://0.0.0.0:1": "not an address that clients can connect to",
		entry + "\n user_hunter2=\"hunter2\";":       ":2:2: error[SL0403]: this line is no broker config",
		"ssl.keystore.key=-----BEGIN\nhunter2+/x":    "this line is no broker config",
		"ssl.key.password=${file:/x:y}":              "not declared",
		"config.providers=v\nconfig.providers.v.class=a.Vault\nssl.key.password=${v:a}":            ":3:1: error[SL0401]",
		combined + plain + "node.id=9\ncontroller.quorum.voters=1@a:1":                             "does not fit node.id",
		combined + plain + "node.id=1\ncontroller.quorum.voters=1@a:1,1@b:1":                       "twice",
		combined + voters + "listener.security.protocol.map=B:SASL_SSL":                            "listener C has no security protocol",
		combined + voters + "listener.security.protocol.map=B:SASL_SSL,C:PLAINTEXT":                "with \"GSSAPI\" (sasl.mechanism.inter.broker.protocol); pass --cluster-key",
		onlyB + "controller.quorum.voters=1@a:1\nlistener.security.protocol.map=B:SSL,C:PLAINTEXT": "weaker than the inter-broker one",
	} {
		if _, _, err := readProperties(t, text, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v; want %q and no secret", text, err, want)
		}
	}
}

func TestTrafficBetweenNodesIsAsSecureAsBothListeners(t *testing.T) {
	const mechanisms = "\nsasl.mechanism.controller.protocol=PLAIN\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-512\n"
	const ofB, ofC = "listener.name.b.scram-sha-512.sasl.jaas.config", "listener.name.c.plain.sasl.jaas.config"
	for _, c := range []struct{ protocols, flag, keystore, password string }{
		{"B:PLAINTEXT,C:PLAINTEXT", "rack=", "", ""},
		{"B:SASL_SSL,C:PLAINTEXT", "rack=", "B", ofB},
		{"B:SSL,C:SASL_PLAINTEXT", "rack=", "B", ofC},
		{"B:SASL_SSL,C:SSL", "rack=", "C", ofB},
		{"B:SASL_SSL,C:SSL\nssl.client.auth=required", "rack=", "C", ""},
		{"B:SASL_SSL,C:SASL_SSL", "cluster-key=/k", "C", ""},
	} {
		n, _, err := readProperties(t, combined+voters+"listener.security.protocol.map="+c.protocols+mechanisms, nil, c.flag)
		if got := n.Cluster; err != nil || got.KeystoreOf != c.keystore || got.PasswordOf != c.password {
			t.Errorf("%s: keystore of %q, password of %q, %v; want %q and %q", c.protocols, got.KeystoreOf, got.PasswordOf, err, c.keystore, c.password)
		}
	}
}

func TestConfigProvidersFillInSecrets(t *testing.T) {
	secrets, single := writeFile(t, "secrets", "a = hunter2-file\n"), writeFile(t, "b", "hunter2-dir\n")
	head := "config.providers=f,d,e\nconfig.providers.e.param.allowlist.pattern=K_.*\nconfig.providers.d.param.allowed.paths=" + filepath.Dir(single) + "\n"
	for name, class := range (words{"f": "File", "d": "Directory", "e": "EnvVar"}) {
		head += fmt.Sprintf("config.providers.%s.class=org.apache.kafka.common.config.provider.%sConfigProvider\n", name, class)
	}
	environ := []string{"K_C=hunter2-env", "OTHER=hunter2"}
	n, origins, err := readProperties(t, head+"ssl.key.password=${f:"+secrets+":a} ${d:"+filepath.Dir(single)+":b}${e:K_C} ${not:one}", environ)
	if got := n.Kafka.Configs["ssl.key.password"]; err != nil || got != "hunter2-file hunter2-dir\nhunter2-env ${not:one}" {
		t.Fatalf("got %q, %v", got, err)
	}
	if shown := fmt.Sprint(origins, n.ServerProperties.Warnings(), string(n.ServerProperties.Source(""))); strings.Contains(shown, "hunter2") {
		t.Errorf("a secret is shown: %s", shown)
	}
	for reference, want := range (words{
		"${f:" + secrets + ":z}": `no property "z"`, "${e:K_D}": "not set", "${e:OTHER}": "allowlist.pattern", "${e:K_C}": `not "***"`,
		"${d:" + filepath.Dir(secrets) + ":secrets}": "allowed.paths", "${d:" + filepath.Dir(single) + ":../x}": "not the name of a file",
	}) {
		if _, _, err := readProperties(t, head+"num.partitions="+reference, environ); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v; want %q and no secret", reference, err, want)
		}
	}
}

func TestTheJAASFileFillsInWhatListenersLack(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	const text = "listeners=A://:1,B://:2,C://:3\nlistener.security.protocol.map=A:SASL_SSL,B:SASL_SSL,C:SASL_SSL\nsasl.enabled.mechanisms=PLAIN\n" +
		"listener.name.c.plain.sasl.jaas.config=" + module + `user_u="own";`
	options := func(content string) []string {
		return []string{"KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=" + writeFile(t, "jaas.conf", content)}
	}
	n, _, err := readProperties(t, text, options("KafkaServer {"+module+`user_u="a\"l\\l";`+"};\nb.KafkaServer {"+module+`user_u="b";`+"};"))
	if err != nil {
		t.Fatal(err)
	}
	for listener, want := range (words{"a": `a"l\l`, "b": "b", "c": "own"}) {
		if e, err := jaas.Parse(n.Kafka.Configs["listener.name."+listener+".plain.sasl.jaas.config"]); err != nil || e.Options["user_u"] != want {
			t.Errorf("listener %s has the password %q, %v; want %q", listener, e.Options["user_u"], err, want)
		}
	}
	if _, _, err := readProperties(t, text, options("KafkaServer { com.example.LdapLoginModule required; };")); err == nil || !strings.Contains(err.Error(), "plug-ins") {
		t.Errorf("a custom login module: %v", err)
	}
}

func TestTopologiesAreNotTakenForServerProperties(t *testing.T) {
	for text, want := range map[string]bool{
		"zookeeper.connect=z:1": true, "log.dirs=/a\nx.y=1": true, "a1.sources=r\nlog.dirs=/a": false, "topics:\n t:\n  min.insync.replicas: 2": false, "x=1": false,
	} {
		if got := config.IsServerProperties(writeFile(t, "file", text)); got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

func TestOnlyAnUnconfiguredImageHasKafkasDefaults(t *testing.T) {
	for _, c := range []struct {
		container bool
		variable  string
		flags     words
		want      bool
	}{
		{container: true, want: true},
		{container: false},
		{container: true, variable: "SLUICE_KAFKA_ENV=false"},
		{container: true, variable: "SLUICE_KAFKA_ADVERTISE=k:9092"},
		{container: true, flags: words{"data": "/d"}},
		{container: false, variable: "ZOOKEEPER_CONNECT=zk"},
		{container: true, variable: "ZOOKEEPER_CONNECT=zk", flags: words{"data": "/d"}, want: true},
	} {
		n, _, err := config.Read(config.Input{Container: c.container, Flags: c.flags, Environ: []string{"SLUICE_DATA=/d", "SLUICE_KAFKA_ENV=true", c.variable}})
		if k := n.Kafka; err != nil || k.AutoCreateTopics != c.want || k.AllowPublic != c.want || (k.NumPartitions == 1) != c.want {
			t.Errorf("%+v: got %+v, %v", c, k, err)
		}
		if len(n.Kafka.Configs) > 0 {
			t.Errorf("%+v: got the configs %v; want none, so that an existing store keeps its retention", c, n.Kafka.Configs)
		}
	}
}

func TestAListenerStartsWithoutTheMechanismsThatVerifyNobody(t *testing.T) {
	n, _, err := readProperties(t, "listeners=SASL_SSL://:1\nsasl.enabled.mechanisms=GSSAPI,PLAIN,OAUTHBEARER", nil)
	offered, said := n.Kafka.Configs["listener.name.sasl_ssl.sasl.enabled.mechanisms"], fmt.Sprint(n.ServerProperties.Warnings())
	if err != nil || offered != "PLAIN" || !strings.Contains(said, "does not offer OAUTHBEARER") {
		t.Errorf("it offers %q and says %s, %v; want PLAIN and a warning", offered, said, err)
	}
}

func FuzzServerProperties(f *testing.F) {
	f.Add(combined + plain + voters)
	f.Add(onlyB + "controller.quorum.bootstrap.servers=a:1\nlistener.security.protocol.map=B:SSL,C:SASL_SSL")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "Provider") || strings.Contains(text, `\`) && strings.Contains(text, "${") {
			t.Skip("it could read any file")
		}
		if n, _, err := readProperties(t, text, nil); err == nil && n.BrokerID() < 1 {
			t.Errorf("broker id %d", n.BrokerID())
		}
	})
}
