package daemon_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// grant creates ACLs such as "READ TOPIC orders", "ALTER CLUSTER" or "DENY READ TOPIC orders" for a user.
func (n groupsNode) grant(user string, acls ...string) (revoke func()) {
	n.t.Helper()
	change := func(route string) {
		for _, text := range acls {
			text, denies := strings.CutPrefix(text, "DENY ")
			words := append(strings.Fields(text), "kafka-cluster")
			n.call("root", route, fmt.Sprintf(`{"operation":%q,"type":%q,"name":%q,"pattern":"LITERAL","principal":"User:%s","host":"*","permission":%q}`,
				words[0], words[1], words[2], user, map[bool]string{false: "ALLOW", true: "DENY"}[denies]), 200, ``)
		}
	}
	change("acl/create")
	return func() { change("acl/delete") }
}

// needs checks that the admin ops gets the status with all of acls, and 403 without any one of them.
func (n groupsNode) needs(route, body string, status int, acls ...string) []byte {
	n.t.Helper()
	for i := range acls {
		revoke := n.grant("ops", slices.Delete(slices.Clone(acls), i, i+1)...)
		n.call("ops", route, body, 403, `ACL`)
		revoke()
	}
	defer n.grant("ops", acls...)()
	return n.call("ops", route, body, status, ``)
}

// deployable is the request for the topology t.
func deployable(file, text string) string {
	body, _ := json.Marshal(inline(file, text)) // it has only strings
	return string(body)
}

func TestRoutesThatManageTheClusterNeedTheACLsOfKafkasRequests(t *testing.T) {
	tier.Medium(t)
	var logPath string
	n := groupsStart(t, func(o *daemon.Options) { logPath = config.AuditPath(o.Config.Dir) })
	n.call("root", "topic/create", `{"topic":"orders","partitions":1}`, 200, ``)
	const describe, alter, alterConfigs = "DESCRIBE CLUSTER", "ALTER CLUSTER", "ALTER_CONFIGS CLUSTER"
	n.needs("acl/check?principal=User:bob&operation=READ&type=TOPIC&name=orders", "", 200, describe)
	n.needs("cluster/quorum", "", 200, describe)
	n.needs("disks", "", 200, describe)
	n.needs("disk/drain", `{"dir":"/none"}`, 404, alter)
	n.needs("disk/remove", `{"dir":"/none"}`, 404, alter)
	n.needs("disk/replace", `{"dir":"/none"}`, 404, alter)
	n.needs("debug/settings", "", 200, "DESCRIBE_CONFIGS CLUSTER")
	n.needs("cluster/move", `[{"topic":"orders","partition":0,"to":[1]}]`, 200, alter)
	n.needs("scale/replicas", `{"topic":"orders","replicas":1}`, 200, alter)
	n.needs("cluster/drain", `{"node":"none"}`, 404, alter)
	n.needs("cluster/throttle", `{"bytesPerSecond":0}`, 200, alterConfigs)
	n.needs("cluster/balance", `{"dryRun":true}`, 200, describe)
	n.needs("cluster/balance", `{}`, 200, alter)
	n.needs("cluster/balance/plan", `{}`, 200, describe)
	n.needs("cluster/balance/status", "", 200, describe)
	n.needs("cluster/balance/start", `{}`, 200, alter)
	n.needs("cluster/balance/start", `{"throttleBytesPerSecond":0}`, 200, alter, alterConfigs)
	n.needs("cluster/balance/cancel", `{}`, 200, alter)
	n.needs("cluster/unfence", `{}`, 200, alter)
	n.needs("cluster/inventory", "", 200, describe, "DESCRIBE_CONFIGS CLUSTER", "DESCRIBE GROUP *", "DESCRIBE TOPIC *", "DESCRIBE_CONFIGS TOPIC *")
	n.needs("tier/take-over", `{}`, 422, alter)
	n.needs("tier/restore", `{"replaceExisting":true}`, 422, alter, "CREATE CLUSTER", "DELETE TOPIC *")
	n.needs("fleet/token/create", `{"principal":"User:shop"}`, 200, "CREATE_TOKENS USER User:shop")
	n.call("ops", "fleet/token/create", `{"principal":"User:root"}`, 403, `kafka-acls --add --allow-principal User:ops --operation CreateTokens --user-principal User:root`)
	n.call("ops", "fleet/token/create", `{}`, 200, ``)

	// Without a source, a request that passes the ACLs is invalid.
	n.needs("link/allow-standby", `{"name":"User:standby"}`, 200, alter)
	n.needs("link/pause", `{"name":"l"}`, 404, alter)
	n.needs("link/create", `{"name":"l","topics":["stock"],"skip":["quotas","groups"]}`, 422, alter, "CREATE TOPIC stock", "WRITE TOPIC stock", "READ TOPIC stock")
	const everything = `{"name":"l","config":{"sasl.jaas.config":"a secret"}}`
	n.needs("link/create", everything, 422, alter, alterConfigs, "CREATE CLUSTER", "WRITE TOPIC *", "READ TOPIC *", "READ GROUP *")
	n.grant("ops", "ALL CLUSTER", "ALL TOPIC *", "ALL GROUP *", "DENY WRITE TOPIC payroll")
	n.call("ops", "link/create", everything, 403, `sluice acl allow User:ops write --topic '\*'; a deny ACL`)

	n.call("root", "audit?q=cluster/move", "", 200, `"type":"denial","[^}]*"User:ops"[^}]*"operation":"Alter","resource":"Cluster:kafka-cluster"`)
	if log, err := os.ReadFile(logPath); err != nil || strings.Contains(string(log), "a secret") {
		t.Errorf("the audit log has the body of a denied request, or %v:\n%s", err, log)
	}
}

func TestRoutesOfALinkNeedTheACLsOfItsTopics(t *testing.T) {
	tier.Slow(t)
	source, n := groupsStart(t, nil), groupsStart(t, nil)
	source.call("root", "topic/create", `{"topic":"orders","partitions":1}`, 200, ``)
	n.call("root", "link/create", `{"name":"l","from":"`+source.kafka+`"}`, 200, ``)
	const alter, read = "ALTER CLUSTER", "READ TOPIC orders"
	n.needs("link/verify", `{"name":"l"}`, 200, read)
	n.needs("link/promote", `{"name":"l","dryRun":true,"copyBack":true}`, 200, alter, read)
	n.needs("link/rollback", `{"name":"l","dryRun":true}`, 409, alter, read)
	n.needs("link/import", `{"name":"m","topics":["a"],"skip":["quotas","groups"]}`, 422,
		alter, "ALTER_CONFIGS CLUSTER", "CREATE TOPIC *", "WRITE TOPIC *", "READ TOPIC *", "READ GROUP *")
	n.needs("link/delete", `{"name":"l","deleteTopics":true}`, 200, alter, "DELETE TOPIC orders")
}

func TestRoutesShowOnlyTheTopicsAndGroupsThatTheCallerMayDescribe(t *testing.T) {
	tier.Medium(t)
	n := groupsStart(t, nil)
	client, offsets := n.client(kgo.ProducerLinger(0)), kadm.Offsets{}
	for _, topic := range []string{"orders", "payroll"} {
		n.call("root", "topic/create", `{"topic":"`+topic+`","partitions":1}`, 200, ``)
		n.call("root", "record/produce", `{"topic":"`+topic+`"}`, 200, ``)
		offsets.AddOffset(topic, 0, 0, -1)
	}
	for _, group := range []string{"billing", "hr"} {
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	n.needs("topic?topic=orders", "", 200, "DESCRIBE TOPIC orders")
	n.needs("topic?topic=absent", "", 404, "DESCRIBE TOPIC absent")
	n.needs("history?of=topic:orders", "", 200, "DESCRIBE TOPIC orders")
	n.needs("group?name=billing", "", 200, "DESCRIBE GROUP billing")
	n.needs("group/lag?name=billing", "", 200, "DESCRIBE GROUP billing", "DESCRIBE TOPIC orders", "DESCRIBE TOPIC payroll")

	member := n.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders", "payroll"), kgo.DisableAutoCommit())
	member.PollFetches(t.Context())
	n.grant("bob", "READ TOPIC orders", "DESCRIBE GROUP billing")
	for route, want := range map[string]string{
		"topics": `"name":"orders".*"total":1`, "topic?topic=orders": `"name":"billing"`, "overview": `"name":"orders".*"name":"billing"`,
		"groups": `"topics":\["orders"\],"lag":1,.*"all":1`, "group?name=billing": `"lag":1,.*"assigned":{"orders":\[0\]}`,
	} {
		n.call("root", route, "", 200, `payroll`)
		if answer := string(n.call("bob", route, "", 200, want)); strings.Contains(answer, "payroll") || strings.Contains(answer, `"hr"`) {
			t.Errorf("%s shows what bob may not describe: %s", route, answer)
		}
	}
	n.grant("bob", "DESCRIBE CLUSTER")
	n.call("bob", "groups", "", 200, `"name":"hr",[^}]*"topics":\[\],"lag":-1`)
}

func TestAnAnonymousReaderIsNoSuperUserWhereKafkaWantsALogin(t *testing.T) {
	o := topicsSecured(t, true)
	o.Config.Kafka.Configs["super.users"] += ";User:ANONYMOUS"
	d := start(t, o)
	topicsCaller{t, d, "root"}.expect("topic/create", `{"topic":"orders"}`, 200, "")
	anonymous := topicsCaller{t, d, ""}
	anonymous.expect("topic?topic=orders", "", 403, "log in first")
	anonymous.expect("topics", "", 200, `"total":0`)
	anonymous.expect("status", "", 200, "")
}

func TestADeploymentNeedsTheACLsForWhatItDoesToTopicsAndSchemas(t *testing.T) {
	tier.Medium(t)
	n := groupsStart(t, func(o *daemon.Options) { o.Config.Registry = "127.0.0.1:0" })
	version := func(partitions, retention int, more string) string {
		return deployable("t.yaml", fmt.Sprintf("version: 1\ntopics:\n  orders: {partitions: %d, configs: {retention.ms: %d}}\n%s", partitions, retention, more))
	}
	n.call("ops", "deploy", version(1, 1000, ""), 403, `create --topic orders`)
	n.call("root", "topic?topic=orders", "", 404, ``)
	n.needs("deploy", version(1, 1000, ""), 200, "CREATE CLUSTER")
	n.call("ops", "deploy", version(1, 1000, "# the same\n"), 200, ``)
	n.needs("plan", version(1, 2000, ""), 200, "DESCRIBE_CONFIGS TOPIC orders")
	n.needs("deploy", version(1, 2000, ""), 200, "ALTER_CONFIGS TOPIC orders")
	n.needs("topology/rollback/plan", `{"name":"t"}`, 200, "DESCRIBE_CONFIGS TOPIC orders")
	n.needs("topology/rollback", `{"name":"t"}`, 200, "ALTER_CONFIGS TOPIC orders")
	n.needs("deploy", version(2, 1000, ""), 200, "ALTER TOPIC orders")
	const schema = "schemas:\n  orders-value:\n    schema: '\"string\"'\n"
	n.needs("deploy", version(2, 1000, schema), 200, "WRITE TOPIC orders")
	n.needs("deploy", version(2, 1000, schema+"    compatibility: NONE\n"), 200, "WRITE TOPIC orders", "ALTER_CONFIGS TOPIC orders")
}

// The source r makes a dead letter of each record that is not JSON.
const relayAgent = `a.sources = r own
a.channels = c d
a.sinks = k l
a.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a.sources.r.kafka.bootstrap.servers = this-node:9092
a.sources.r.kafka.topics.regex = pay.*
a.sources.r.kafka.consumer.auto.offset.reset = earliest
a.sources.r.setTopicHeader = false
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = json
a.sources.r.batchSize = 1
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.k.kafka.bootstrap.servers = this-node:9092
a.sinks.k.kafka.topic = bank
a.sinks.k.channel = c
a.sources.own.type = seq
a.sources.own.totalEvents = 1
a.sources.own.channels = d
a.channels.d.type = memory
a.sinks.l.type = null
a.sinks.l.channel = d
`

func TestTapsAndDeadLettersNeedTheACLsOfTheirTopics(t *testing.T) {
	tier.Slow(t)
	n := groupsStart(t, nil)
	for _, topic := range []string{"payroll", "bank", "mine"} {
		n.call("root", "topic/create", `{"topic":"`+topic+`","partitions":1}`, 200, ``)
	}
	n.grant("agent-a", "ALL TOPIC *", "ALL GROUP *")
	n.call("root", "record/produce", `{"topic":"payroll","value":{"text":"not JSON"}}`, 200, ``)
	n.call("ops", "deploy", deployable("a.conf", relayAgent), 200, ``)
	const read = "READ TOPIC payroll"

	n.call("ops", "tap/open", `{"component":"l"}`, 200, ``)
	var opened struct{ ID string }
	for _, component := range []string{"r", "c", "k"} {
		if err := json.Unmarshal(n.needs("tap/open", `{"component":"`+component+`"}`, 200, read), &opened); err != nil {
			t.Fatal(err)
		}
	}
	n.needs("tap/events?id="+opened.ID, "", 200, read)

	var page struct{ Letters []struct{ ID string } }
	until(t, "there is a dead letter", func() bool {
		return strings.Contains(string(n.call("ops", "dlq", "", 200, ``)), `"letters":1`)
	})
	if err := json.Unmarshal(n.needs("dlq/letters?queue=a/r.source", "", 200, read), &page); err != nil {
		t.Fatal(err)
	}
	const queue = `{"queue":"a/r.source",`
	n.needs("dlq/letter?queue=a/r.source&id="+page.Letters[0].ID, "", 200, read)
	n.needs("dlq/edit", queue+`"id":"`+page.Letters[0].ID+`","setHeaders":{"topic":"mine"}}`, 200, read, "WRITE TOPIC bank", "WRITE TOPIC mine")
	n.needs("dlq/purge", queue+`"dryRun":true,"where":"body contains \"not\""}`, 200, read)
	n.needs("dlq/redrive", queue+`"dryRun":true,"all":true,"topic":"mine"}`, 200, read, "WRITE TOPIC mine")
	n.call("ops", "dlq/redrive", queue+`"dryRun":true,"all":true}`, 200, ``)

	n.call("ops", "undeploy", `{"name":"t"}`, 200, ``)
	n.needs("dlq/letters?queue=a/r.source", "", 200, "READ TOPIC *")
}
