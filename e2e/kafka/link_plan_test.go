package kafka

import (
	"crypto/rand"
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestSettingsMoveWithALinkOrAreNamedByItsPlan(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old := newSite(t, "--auto-create-topics", "--acls", "--broker-configs",
		"allow.everyone.if.no.acl.found=true transaction.max.timeout.ms=3600000 log.message.timestamp.after.max.ms=7200000")
	here := newSite(t)
	old.create("paid", 1)
	old.create("posted", 1, "message.timestamp.type=LogAppendTime")
	old.create("app-changelog", 1, "cleanup.policy=compact")
	old.transact(old.client(kgo.TransactionalID("t")), kgo.TryCommit, "paid", "a")
	for _, group := range []string{"workers", "guarded", "tidied"} {
		old.tool("kafka-configs --alter --add-config share.isolation.level=read_committed --group " + group)
	}
	old.tool("acl allow ANONYMOUS describe --group guarded")

	from := "--topics p[a-z]{1,5},app.* --from " + old.addr
	plan := here.sluice(0, "would copy 3 topics", "link plan "+from)
	for _, note := range []string{
		"transaction.max.timeout.ms is 3600000 at the source and 900000 here", "auto.create.topics.enable is true", "may not read the group configs of guarded",
		"paid: written in transactions", "posted: with LogAppendTime", "app-changelog: after a rollback",
	} {
		harness.MustContain(t, plan, note)
	}
	here.sluice(0, "was created", "link create old "+from)
	here.until("kafka-configs --describe --topic paid", "message.timestamp.after.max.ms=7200000")
	here.until("kafka-configs --describe --group tidied", "read_committed")
	old.tool("kafka-configs --alter --delete-config share.isolation.level --group tidied")
	here.until("kafka-configs --describe --group tidied", "!read_committed")
	here.sluice(0, "grant it DescribeConfigs on the groups", "link status old")

	harness.MustContain(t, plan, "this cluster's --bootstrap-server")
	for _, advice := range regexp.MustCompile(`run: sluice (kafka-configs .*)`).FindAllStringSubmatch(plan, -1) {
		here.tool(advice[1])
	}
	for _, command := range []string{"link promote old --dry-run", "link promote old"} {
		if said := here.sluice(0, "transaction.max.timeout.ms", command); strings.Count(said, "broker config") != 1 {
			t.Errorf("%s repeats what was set, or breaks no client:\n%s", command, said)
		}
	}
	here.until("kafka-configs --describe --group workers", "read_committed")
}

func TestAPlanCountsTieredBytes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const records, recordBytes = 40, 100_000
	old, here := newSite(t, "--tier", "file://"+t.TempDir(), "--tier-interval", "1s"), newSite(t)
	old.create("archive", 1, "remote.storage.enable=true", "local.retention.bytes=0", "segment.bytes=500000")
	producer, half := old.client(kgo.ProducerBatchCompression(kgo.NoCompression())), make([]byte, recordBytes/2)
	_, _ = rand.Read(half)
	for range records {
		old.produce(producer, "archive", string(half)) // as key and as value
	}
	harness.Until(t, "most records are only in the tier", func() bool {
		time.Sleep(300 * time.Millisecond)
		starts, _ := old.admin.ListLocalLogStartOffsets(t.Context(), "archive")
		return starts["archive"][0].Offset > records/2
	})
	here.until("link plan --from "+old.addr, "of archive in the source's tiered storage", "!estimate")
	out, _, _ := harness.Call(t, "link", "plan", "-o", "json", "--from", old.addr, "--server", here.node.Data())
	var result linkapi.LinkResult
	harness.Must(t, json.Unmarshal([]byte(out), &result))
	if p := result.Plan; p.Bytes/recordBytes != records || p.DiskBytes != p.Bytes {
		t.Errorf("got %+v, want about %d bytes", p, records*recordBytes)
	}
}
