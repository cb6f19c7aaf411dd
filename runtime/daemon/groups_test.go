package daemon_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// groupsNode is a node with the super user root, the admin ops and the reader bob, of whom
// only root passes the ACLs. Kafka clients are anonymous super users.
type groupsNode struct {
	t           *testing.T
	http, kafka string
}

func groupsStart(t *testing.T, edit func(*daemon.Options)) groupsNode {
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen, o.Config.InitialUsers = "127.0.0.1:0", "127.0.0.1:0", filepath.Join(t.TempDir(), "users")
	o.Config.Kafka.OffsetsPartitions, o.Config.Kafka.RebalanceDelay = 1, 0
	o.Config.Kafka.Configs = map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:root;User:ANONYMOUS",
	}
	o.Config.HTTPAccess = config.HTTPAccess{Admins: []string{"User:ops"}, Readers: []string{"User:bob"}}
	for _, name := range []string{"root", "ops", "bob"} {
		user := scram.InitialUser{Name: name, Password: "first", Mechanisms: []string{"SCRAM-SHA-256"}}
		if err := scram.AddInitialUser(o.Config.InitialUsers, user); err != nil {
			t.Fatal(err)
		}
	}
	if edit != nil {
		edit(&o)
	}
	addresses := start(t, o).Status().Addresses
	return groupsNode{t, addresses["http"], addresses["kafka"]}
}

// call sends a GET, or with a body a POST, as NAME or NAME:PASSWORD; as "", without credentials.
// The answer must have the status, and match the regular expression want.
func (n groupsNode) call(user, route, body string, status int, want string) []byte {
	n.t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""]
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.http+"/api/v1/"+route, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if name, password, given := strings.Cut(user, ":"); given {
		r.SetBasicAuth(name, password)
	} else if name != "" {
		r.SetBasicAuth(name, "first")
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		n.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	answer, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status || !regexp.MustCompile(want).Match(answer) {
		n.t.Fatalf("%s as %q: %d %s (%v); want %d %s", route, user, res.StatusCode, answer, err, status, want)
	}
	return answer
}

func (n groupsNode) client(opts ...kgo.Opt) *kgo.Client {
	c := newKafkaClient(n.t, append(opts, kgo.SeedBrokers(n.kafka), kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))...)
	n.t.Cleanup(c.Close)
	return c
}

func TestGroupsAreShownToReadersAndResetAsPreviewed(t *testing.T) {
	tier.Slow(t)
	n := groupsStart(t, nil)
	client := n.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopic(t.Context(), 2, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	produce := func(partition int32, age time.Duration) {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition, Timestamp: now.Add(-age)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	commit := func(offset int64) {
		offsets := kadm.Offsets{}
		offsets.AddOffset("orders", 0, offset, -1)
		if err := adm.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
			t.Fatal(err)
		}
	}
	for _, age := range []time.Duration{3000, 2000, 1000} {
		produce(0, age*time.Second)
	}
	produce(1, 9000*time.Second)
	commit(1)

	revoke := n.grant("bob", "DESCRIBE TOPIC orders", "DESCRIBE GROUP *")
	n.call("bob", "groups?q=ORD&only=lagging&sort=-lag", "", 200, `"name":"billing".*"lag":2,"lagSeconds":20\d\d\b.*"total":1,"all":1`)
	n.call("bob", "groups?only=active", "", 200, `"items":\[\],"total":0,"all":1`)
	n.call("bob", "groups?sort=size", "", 400, `want one of`)
	n.call("bob", "group?name=billing&limit=1", "", 200, `"lag":2,"lagSeconds":20\d\d\b.*"uncommitted":1,.*"committed":"1","end":"3","lag":2,[^{]*"total":2`)
	n.call("bob", "group?name=nobody", "", 404, `there is no group`)
	n.call("bob", "group/lag?name=nobody", "", 200, `"samples":\[\]}`)

	const preview = "group/reset/preview?name=billing&to="
	revoke()
	n.call("bob", preview+"earliest", "", 403, `ACL that allows Describe on group`)
	n.grant("bob", "DESCRIBE TOPIC orders", "DESCRIBE GROUP *")
	n.call("root", preview+fmt.Sprint("@", now.Add(-1500*time.Second).UnixMilli()), "", 200, `\[{"topic":"orders","partition":0,"before":"1","after":"2","start":"0","end":"3"}\]`)
	n.call("root", preview+"%2B1&topic=orders", "", 422, `no committed offset for orders-1`)
	n.call("root", preview+"latest&topic=orders&partitions=7", "", 422, `orders-7`)
	n.call("root", preview+"latest&topic=absent", "", 404, `no topic`)
	var planned struct {
		Name       string `json:"name"`
		Partitions []struct {
			Topic         string
			Partition     int32
			Before, After string
		}
	}
	if err := json.Unmarshal(n.call("root", preview+"latest&topic=orders", "", 200, `"before":"-1","after":"1"`), &planned); err != nil {
		t.Fatal(err)
	}
	plan, _ := json.Marshal(planned) // it was decoded from JSON
	reset := string(plan)
	n.call("bob", "group/reset", reset, 403, `admin role`)
	n.call("ops", "group/reset", reset, 403, `ACL`)
	n.call("root", "group/reset", strings.Replace(reset, `"3"`, `"4"`, 1), 422, `offset 4 is outside orders-0`)
	commit(2)
	n.call("root", "group/reset", reset, 422, `orders-0 is 2, and was 1 in the preview`)
	commit(1)
	produce(0, 0) // after the preview, so it stays unread
	n.call("root", "group/reset", reset, 200, ``)
	n.call("bob", "group?name=billing", "", 200, `"committed":"3","end":"4","lag":1.*"committed":"1","end":"1","lag":0`)

	consumer := n.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ClientID("till"), kgo.DisableAutoCommit(), kgo.FetchMaxWait(10*time.Millisecond))
	if got := consumer.PollFetches(t.Context()).Records(); len(got) != 1 || got[0].Offset != 3 {
		t.Fatalf("after the reset the group reads %v", got)
	}
	n.call("bob", "group?name=billing", "", 200, `"memberCount":1.*"client":"till".*"assigned":{"orders":\[0,1\]}`)
	n.call("root", preview+"earliest", "", 422, `till.*stop its consumers first`)
	n.call("root", "group/reset", reset, 422, `stop its consumers first`)
	n.call("root", "group/delete", `{"name":"billing"}`, 422, `stop its consumers first`)
	consumer.Close()
	n.call("bob", "group/delete", `{"name":"billing"}`, 403, `admin role`)
	n.call("ops", "group/delete", `{"name":"billing"}`, 403, `ACL that allows Delete`)
	n.call("root", "group/delete", `{"name":"billing"}`, 200, ``)
	n.call("bob", "groups", "", 200, `"all":0`)
}
