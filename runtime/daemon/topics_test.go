package daemon_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/topologies/configs"
)

// topicsCaller calls a daemon's API over loopback: with a user's password, or without any.
type topicsCaller struct {
	t    *testing.T
	d    *daemon.Daemon
	user string
}

// call sends a GET, or with a body a POST.
func (c topicsCaller) call(path, body string) (status int, answer string) {
	c.t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+c.d.Status().Addresses["http"]+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Close = true
	if req.Header.Set("Content-Type", "application/json"); c.user != "" {
		req.SetBasicAuth(c.user, "pw")
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

// expect fails the test unless the answer has the status and matches the pattern.
func (c topicsCaller) expect(path, body string, status int, pattern string) string {
	c.t.Helper()
	got, answer := c.call(path, body)
	if got != status || !regexp.MustCompile(pattern).MatchString(answer) {
		c.t.Errorf("%s as %q: got %d %.600s, want %d %s", path, c.user, got, answer, status, pattern)
	}
	return answer
}

// topicsSecured has SASL, the super user root, the admin ann, and everyone as a reader.
func topicsSecured(t *testing.T, acls bool) daemon.Options {
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen = "127.0.0.1:0", "SASL_PLAINTEXT=127.0.0.1:0"
	o.Config.HTTPAccess = config.HTTPAccess{Readers: []string{"User:ANONYMOUS"}, Admins: []string{"User:ann"}, TrustOwner: new(false)}
	o.Config.Kafka.Configs = map[string]string{
		"super.users": "User:root", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`user_root="pw" user_ann="pw" user_bob="pw" user_eve="pw";`,
	}
	if acls {
		o.Config.Kafka.Configs["authorizer.class.name"] = configs.StandardAuthorizer
	}
	return o
}

func topicsACL(principal, host string, op acl.Operation, permission kmsg.ACLPermissionType) controller.ACL {
	return controller.ACL{
		Type: acl.Topic, Name: "orders", Pattern: kmsg.ACLResourcePatternTypeLiteral, Principal: principal, Host: host, Operation: op, Permission: permission,
	}
}

// topicsReads are all the routes that return the record at offset 0 of orders-0.
var topicsReads = []string{
	"records?topic=orders", "records?topic=orders&direction=tail", "records/export?topic=orders&format=csv",
	"record?topic=orders&partition=0&offset=0", "record/download?topic=orders&partition=0&offset=0",
}

const topicsSecret = `{"topic":"orders","partition":0,"value":{"text":"top secret"}}`

// topicsCheckACLs has asked serve orders, whose only replica is on holder.
func topicsCheckACLs(t *testing.T, asked, holder *daemon.Daemon) {
	control := holder.Node().Cluster.Broker().Catalog.Controller()
	orders := controller.NewTopic{Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {holder.Node().Cluster.Broker().Catalog.Node()}}}
	if made, err := control.CreateTopics(t.Context(), []controller.NewTopic{orders}, false); err != nil || made[0].Err != nil {
		t.Fatal(err, made)
	}
	allow := kmsg.ACLPermissionTypeAllow
	if _, err := control.AlterACLs(t.Context(), controller.AlterACLs{Create: []controller.ACL{
		topicsACL("User:bob", "127.0.0.1", kmsg.ACLOperationRead, allow), topicsACL("User:ANONYMOUS", "*", kmsg.ACLOperationRead, allow),
		topicsACL("User:eve", "192.0.2.1", kmsg.ACLOperationRead, allow), topicsACL("User:eve", "*", kmsg.ACLOperationDescribe, allow),
	}}); err != nil {
		t.Fatal(err)
	}
	as := func(user string) topicsCaller { return topicsCaller{t, asked, user} }
	until(t, "bob reads the empty topic", func() bool {
		status, answer := as("bob").call("records?topic=orders", "")
		return status == http.StatusOK && !strings.Contains(answer, "unavailable")
	})
	as("eve").expect("records?topic=orders", "", 403, "User:eve to READ topic orders")
	as("root").expect("record/produce", topicsSecret, 200, `"offset":"0"`)
	for _, path := range topicsReads {
		as("bob").expect(path, "", 200, "top secret")
		as("eve").expect(path, "", 403, "User:eve to READ topic orders")
		as("ann").expect(path, "", 403, "User:ann to READ topic orders")
		as("").expect(path, "", 403, "log in first") // the listener would not let that ACL apply
	}
	as("bob").expect("record/produce", topicsSecret, 403, "admin role")
	as("bob").expect("topic/configs?topic=orders", "", 403, "DESCRIBE_CONFIGS")
	as("ann").expect("record/produce", topicsSecret, 403, "WRITE")
	as("ann").expect("topic/create", `{"topic":"other"}`, 403, "CREATE")
	as("ann").expect("topic/configs", `{"topic":"orders","set":{"retention.ms":"1"}}`, 403, "ALTER_CONFIGS")
	as("ann").expect("scale/partitions", `{"topic":"orders","partitions":2}`, 403, "ALTER")
	as("ann").expect("topic/delete", `{"topic":"orders"}`, 403, "DELETE")

	if err := stopNow(holder); err != nil {
		t.Fatal(err)
	}
	log, _ := os.ReadFile(config.AuditPath(holder.Status().Dir))
	if denial := `"denial".*"User:eve","host":"127.0.0.1".*"Fetch".*"Topic:orders"`; !regexp.MustCompile(denial).Match(log) || bytes.Contains(log, []byte("top secret")) {
		t.Errorf("the leader's audit log lacks %s, or has a record's value:\n%s", denial, log)
	}
}

func TestTopicRoutesObeyTheCallersACLs(t *testing.T) {
	d := start(t, topicsSecured(t, true))
	topicsCheckACLs(t, d, d)
}

func TestTopicRoutesObeyTheCallersACLsOnAnotherNode(t *testing.T) {
	tier.Long(t)
	o := topicsSecured(t, true)
	o.Config.Cluster = config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}}
	one := start(t, o)
	o = topicsSecured(t, true)
	o.Config.Name, o.Config.Cluster = "n2", config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Node().Cluster.ClusterAddr()}}
	topicsCheckACLs(t, one, start(t, o))
}

func TestTopicRoutesNeedALoginWhereTheListenerDoesEvenWithoutACLs(t *testing.T) {
	tier.Slow(t)
	d := start(t, topicsSecured(t, false))
	topicsCaller{t, d, "ann"}.expect("topic/create", `{"topic":"orders","partitions":1}`, 200, "")
	topicsCaller{t, d, "ann"}.expect("record/produce", topicsSecret, 200, "")
	topicsCaller{t, d, "bob"}.expect(topicsReads[0], "", 200, "top secret")
	topicsCaller{t, d, ""}.expect(topicsReads[0], "", 403, "log in first")
	topicsCaller{t, d, ""}.expect("topics", "", 200, `"name":"orders"`)
}

func TestTopicRoutesServeTheOwnerWithoutACLs(t *testing.T) {
	tier.Slow(t)
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen = "127.0.0.1:0", "127.0.0.1:0"
	o.Config.Kafka.Configs = map[string]string{"authorizer.class.name": configs.StandardAuthorizer, "log.retention.hours": "2"}
	owner := topicsCaller{t, start(t, o), ""}
	if _, session := owner.call("session", ""); !strings.Contains(session, "Unix:") {
		t.Skip("this system does not tell who owns a TCP connection")
	}
	owner.expect("topic/create", `{"topic":"orders","partitions":1,"configs":{"retention.ms":"9000000"}}`, 200, "")
	owner.expect("topic/create", `{"topic":"other","partitions":1}`, 200, "")
	owner.expect("topic/create", `{"topic":"orders"}`, 422, "exists")
	owner.expect("scale/partitions", `{"topic":"orders","partitions":2}`, 200, "")
	owner.expect("topics?sort=-partitions&limit=1&offset=1", "", 200, `^{"items":\[{[^}]*"name":"other"[^}]*}\],"total":2`)
	owner.expect("topics?q=DER", "", 200, `"name":"orders".*"total":1`)
	owner.expect("topic?topic=orders&offset=1", "", 200, `"partitions":\[{"index":1,"leader":1`)
	owner.expect("topic/configs?topic=orders", "", 200, `"retention.ms","value":"9000000","source":"topic","default":"7200000"`)
	owner.expect("topic/configs", `{"topic":"orders","reset":["retention.ms"],"set":{"max.message.bytes":"200"}}`, 200, "")
	owner.expect("topic/configs?topic=orders", "", 200, `"retention.ms","value":"7200000","source":"broker"`)

	owner.expect("record/produce", `{"topic":"orders","value":{"text":"`+strings.Repeat("x", 200)+`"}}`, 422, "max.message.bytes")
	owner.expect("record/produce", `{"topic":"orders","partition":2}`, 422, "no partition 2")
	owner.expect("record/produce", `{"topic":"orders","partition":1,"key":{"base64":"/wA="},"headers":[{"key":"h"},{"key":"h","value":{}}]}`, 200, "")
	owner.expect("records?topic=orders", "", 200, `"key":{"base64":"/wA=","size":2},"value":null,"headers":\[{"key":"h","value":null},{"key":"h","value":{"size":0}}\]`)
	owner.expect("records?topic=orders&direction=newer&time=2000-01-01T00:00:00Z", "", 200, `"scanned":1,"before":0,"after":0`)
	owner.expect("records?topic=orders&direction=newer&time=2200-01-01T00:00:00Z", "", 200, `"scanned":0,"before":1,"after":0`)
	owner.expect("record?topic=orders&partition=1&offset=1", "", 404, "no record")
	var page struct{ Newer string }
	_ = json.Unmarshal([]byte(owner.expect("records?topic=orders", "", 200, "")), &page)

	owner.expect("topic/delete", `{"topic":"orders"}`, 200, "")
	for _, path := range []string{"topic?topic=orders", "records?topic=orders", "topic/configs?topic=orders"} {
		owner.expect(path, "", 404, "there is no topic")
	}
	owner.expect("record/produce", topicsSecret, 404, "there is no topic")
	owner.expect("topic/create", `{"topic":"orders"}`, 200, "")
	owner.expect("records?topic=orders&cursor="+page.Newer, "", 422, "recreated")
}

func TestRecordRoutesHideAbortedTransactionsAndTruncateLargeValues(t *testing.T) {
	tier.Long(t)
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen, o.Config.Kafka.TransactionsPartitions = "127.0.0.1:0", "127.0.0.1:0", 1
	o.Config.HTTPAccess.Admins = []string{"User:ANONYMOUS"}
	c := topicsCaller{t, start(t, o), ""}
	c.expect("topic/create", `{"topic":"orders","partitions":1}`, 200, "")
	producer := newKafkaClient(t, kgo.SeedBrokers(c.d.Node().KafkaAddr()), kgo.TransactionalID("t"), kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchMaxBytes(16<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	defer producer.Close()
	c.expect("topic/configs", `{"topic":"orders","set":{"max.message.bytes":"16000000"}}`, 200, "")
	large := bytes.Repeat([]byte{0xff, 0}, 5<<20)
	for _, value := range [][]byte{large, []byte("aborted"), []byte("kept")} {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(t.Context(), string(value) != "aborted"); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the last commit is visible", func() bool { _, page := c.call("records?topic=orders", ""); return strings.Contains(page, "kept") })
	page := c.expect("records?topic=orders", "", 200, fmt.Sprintf(`"size":%d,"truncated":true},"compression":"zstd","transactional":true`, len(large)))
	if strings.Contains(page, "aborted") || len(page) > 4<<10 {
		t.Errorf("the page has %d bytes: %.300s", len(page), page)
	}
	c.expect("record?topic=orders&partition=0&offset=2", "", 404, "no record")
	c.expect("record?topic=orders&partition=0&offset=2&isolation=uncommitted", "", 200, "aborted")
	if _, whole := c.call("record/download?topic=orders&partition=0&offset=0", ""); whole != string(large) {
		t.Errorf("the download has %d bytes, want the %d that were produced", len(whole), len(large))
	}
}
