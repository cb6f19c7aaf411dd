package settings

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies/configs"
)

func kafkaDefaults(t *testing.T) map[string]string {
	table, err := os.ReadFile("../../../../topologies/configs/testdata/kafka-4.4.0.tsv")
	if err != nil {
		t.Fatal(err)
	}
	defaults := map[string]string{}
	for line := range strings.Lines(string(table)) {
		if fields := strings.Split(line, "\t"); fields[0] == "broker" {
			defaults[fields[1]] = fields[3]
		}
	}
	return defaults
}

func sluiceDefaults() map[string]string {
	defaults := map[string]string{}
	for _, c := range configs.Broker {
		defaults[c.Name] = c.Default
	}
	defaults["listeners"] = "PLAINTEXT://:9092"
	return defaults
}

// brokersWith reads "a=1&b=2|a=3" as two brokers. A name without a value is hidden.
func brokersWith(defaults map[string]string, set string) (brokers []Broker) {
	for i, own := range strings.Split(set, "|") {
		all := values{}
		for name, text := range defaults {
			all[name] = value{text: text, source: kmsg.ConfigSourceDefaultConfig}
		}
		for _, pair := range strings.FieldsFunc(own, func(r rune) bool { return r == '&' }) {
			name, text, shown := strings.Cut(pair, "=")
			all[name] = value{text: text, source: kmsg.ConfigSourceStaticBrokerConfig, hidden: !shown}
		}
		brokers = append(brokers, newBroker(strconv.Itoa(i+1), all))
	}
	return brokers
}

func TestDefaultClustersDifferOnlyInHowTopicsAreCreated(t *testing.T) {
	c := Comparison{Source: brokersWith(kafkaDefaults(t), ""), Here: brokersWith(sluiceDefaults(), "default.replication.factor=3")}
	if got := c.Differences(); len(got) != 2 || got[0].Name != "auto.create.topics.enable" || got[1].Name != "num.partitions" {
		t.Errorf("from Kafka: %v", got)
	}
	c.Source = brokersWith(sluiceDefaults(), "default.replication.factor=1")
	if got := c.Differences(); len(got) > 0 {
		t.Errorf("from sluice: %v", got)
	}
}

func TestADifferenceHasBothValuesAndTheNextStep(t *testing.T) {
	const acls, sasl = authorizer + "=" + configs.StandardAuthorizer, "listeners=SASL_SSL://:1&"
	kafka := kafkaDefaults(t)
	kafka["auto.create.topics.enable"], kafka["num.partitions"] = "false", "4"
	for _, c := range []struct {
		source, here, says string
		breaking           bool
	}{
		{"transaction.max.timeout.ms=3600000", "", "is 3600000 at the source and 900000 here; restart every node with --broker-configs transaction.max.timeout.ms=3600000 (only the last such flag counts", true},
		{"transaction.max.timeout.ms=1000", "", "is 1000 at the source", false},
		{"", "transaction.max.timeout.ms=3600000", "", false},
		{"", "|transaction.max.timeout.ms=1000", "900000 (broker 1) or 1000 (broker 2) here", true},
		{"message.max.bytes=5|message.max.bytes=9000000|message.max.bytes=2000000", "", "--entity-default --add-config message.max.bytes=9000000", true},
		{"group.min.session.timeout.ms=100", "", "is 100 at the source and 6000 here", true},
		{"log.retention.hours=1", "log.retention.minutes=60", "", false},
		{"log.retention.hours=-1", "", "log.retention.ms is -1 at the source and 604800000 here, which matters for new topics", true},
		{"log.message.timestamp.difference.max.ms=5", "", "log.message.timestamp.before.max.ms is 5", false},
		{"log.cleanup.policy=delete, compact", "", "'log.cleanup.policy=[compact,delete]'", true},
		{"group.initial.rebalance.delay.ms=5000", "", "--group-initial-rebalance-delay 5000ms", false},
		{"group.consumer.assignors=com.example.Own", "", "it cannot be the same", true},
		{"create.topic.policy.class.name=com.example.Own", "", "Java plug-ins cannot be loaded", false},
		{authorizer + "=kafka.security.authorizer.AclAuthorizer", acls, "", false},
		{"", acls, "sluice acl allow", true},
		{acls + "&" + allowEveryone, acls, "is set to a hidden value at the source and false here; before you turn it on, add an ACL", true},
		{"group.consumer.assignors=range,uniform", "", "group.consumer.assignors=range,uniform", true},
		{"connections.max.reauth.ms=5", "", "is 5 at the source and 0 here", false},
		{acls + "&" + superUsers, acls + "&super.users=User:a", "--super-users VALUE", false},
		{"ssl.principal.mapping.rules=RULE:^CN=(.*), O=it's$/$1/", "", `'ssl.principal.mapping.rules="RULE:^CN=(.*), O=it'\''s$/$1/"'`, true},
		{"sasl.oauthbearer.jwks.endpoint.url=https://a:secret@b", "", "is set to a hidden value at the source", true},
		{"listeners=SSL://:1", "", "speak SSL at the source and PLAINTEXT here", true},
		{"listeners=PLAINTEXT://:1,SSL://:2&controller.listener.names=SSL&listener.name.ssl.ssl.client.auth=required", "", "", false},
		{"listeners=OUT://:1&" + protocolMap + "=OUT:SASL_SSL&listener.name.out." + mechanisms + "=SCRAM-SHA-512", sasl, "--sasl-mechanisms SCRAM-SHA-512", true},
		{sasl + "listener.name.sasl_ssl.gssapi.connections.max.reauth.ms=5", sasl + "connections.max.reauth.ms=5", "", false},
		{sasl + "listener.name.sasl_ssl.gssapi.sasl.server.callback.handler.class=com.example.Own", sasl, "it cannot be the same", true},
		{"quota.producer.default=1000", "", "--add-config producer_byte_rate=1000", false},
		{"zookeeper.connect=z&vendor.switch&num.io.threads=1", "", "does not have: vendor.switch", false},
	} {
		got := Comparison{Source: brokersWith(kafka, c.source), Here: brokersWith(sluiceDefaults(), c.here)}.Differences()
		if c.says == "" && len(got) == 0 {
			continue
		}
		if c.says == "" || len(got) != 1 || !strings.Contains(got[0].Text, c.says) || got[0].Breaking != c.breaking {
			t.Errorf("%q against %q: got %v, want %q, breaking: %v", c.source, c.here, got, c.says, c.breaking)
		}
	}
}

// notCompared matches the configs that need no rule.
var notCompared = regexp.MustCompile("^(" + strings.Join([]string{
	// They are resolved into others, or named by the notes on tokens and users.
	`listeners|listener\.security\.protocol\.map|log\.retention\.(hours|minutes)|delegation\.token\.\w+\.key|sasl\.jaas\.config`,
	// A node's identity, files and keys.
	`advertised\.listeners|broker\.(id|rack)|node\.id|process\.roles|.*log\.dirs?|config\.providers|.*\.reporters`,
	`ssl\.((key|keystore|truststore|allow|endpoint)\..*|protocol|provider)`,
	// Replication and storage.
	`controller\.quorum\..*|controlled\.shutdown\.enable|auto\.leader\.rebalance\.enable|leader\.imbalance\..*|replica\.lag\..*|.*\.throttled\.rate`,
	`security\.inter\.broker\.protocol|unstable\.feature\..*|(offsets\.topic|transaction\.state\.log)\..*|group\.share\..*\.class\.name`,
	`remote\..*|log\.(local|remote|roll|flush|segment)\..*|log\.cleaner\.(backoff|dedupe|io|threads|min\.cleanable).*|compression\.\w+\.level`,
	// Speed alone.
	`.*\.check\.interval\.ms|socket\.\w+\.buffer\.bytes|max\.incremental\.fetch\..*|max\.request\.partition\.size\.limit`,
	`connection\.failed\.authentication\.delay\.ms|sasl\.oauthbearer\.jwks\.endpoint\.re.*|replica\.alter\.log\.dirs\..*`,
}, "|") + ")$")

func TestEveryBrokerConfigOfKafkaIsComparedOrConcernsNoClient(t *testing.T) {
	for name := range kafkaDefaults(t) {
		_, compared := rules[name]
		if !compared && configs.Broker.Warning(name) == "" && !notCompared.MatchString(name) {
			t.Errorf("%s needs a rule, or a place in notCompared", name)
		}
	}
	for name := range rules {
		if _, known := configs.Broker.Find(name); !known {
			t.Errorf("there is a rule for %s, which is no broker config", name)
		}
	}
}

func TestEveryBrokerDefaultWithAnEffectMovesWithItsTopic(t *testing.T) {
	for _, c := range configs.Topic {
		ofTier := strings.HasPrefix(c.Name, "remote.") || strings.HasPrefix(c.Name, "local.")
		want := len(c.Synonyms) > 0 && !c.Passive && c.Only == "" && !ofTier && c.Name != "min.insync.replicas"
		if got := slices.Contains(slices.Concat(topicBehaviour, topicSegments, topicTuning), c.Name); got != want {
			t.Errorf("%s is inherited: %v, want %v", c.Name, got, want)
		}
	}
}
