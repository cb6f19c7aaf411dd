package kafka

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func (s *site) deploy(batchSize string) {
	s.t.Helper()
	file := filepath.Join(s.node.Dir, "flow.yaml")
	harness.WriteFile(s.t, file, `version: 1
agents:
  flow:
    channels:
      c: {type: topic, topic: orders}
      l: {type: log}
    sinks:
      k: {type: "null", channel: c, batchSize: `+batchSize+`}
      m: {type: "null", channel: l}
`)
	s.sluice(0, "", "deploy "+file)
}

func TestAStandbyTakesOverTheWholeInventory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	upstream, east, west := newSite(t), newSite(t), newSite(t)
	upstream.create("feed", 1)
	upstream.produce(upstream.client(), "feed", "a")
	east.sluice(0, "was created", "link create up --from "+upstream.addr)
	east.create("orders", 1, "scale=ordered", "scale.settle.ms=0")
	east.transact(east.client(kgo.TransactionalID("billing")), kgo.TryCommit, "orders", "a")
	east.tool("kafka-configs --alter --entity-type brokers --entity-default --add-config log.retention.ms=987654321")
	east.tool("kafka-configs --alter --entity-type groups --entity-name job --add-config consumer.session.timeout.ms=54321")
	east.deploy("10")
	east.deploy("20")
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --topics orders,feed --from "+east.addr)
	east.tool("kafka-topics --alter --topic orders --partitions 2")
	west.until("link status main", "sluice.state.flow.c 0 mirroring", "sluice.channel.flow.l 0 mirroring", "orders 1 mirroring")
	west.until("kafka-configs --describe --all --entity-type topics --entity-name orders", "scale=ordered", "1=1 2")
	west.until("link list", "!up")
	east.commit("job", "orders", 1)
	west.sluice(0, "equal", "link verify main")
	east.node.Kill()

	var report linkapi.LinkResult
	harness.Must(t, json.Unmarshal([]byte(west.sluice(0, "", "link failover main -o json")), &report))
	if report.Point.IsZero() || report.Generation != 2 || len(report.Lost) > 0 {
		t.Errorf("a failover at zero lag reports %+v", report)
	}
	ends, err := west.admin.ListEndOffsets(t.Context(), "orders")
	harness.Must(t, err)
	pastGap := ends["orders"][0].Offset
	west.until("kafka-consumer-groups --describe --group job", fmt.Sprint(pastGap, pastGap))
	west.wantCommitted("job", "orders", pastGap)
	west.until("kafka-configs --describe --entity-type brokers --entity-default", "987654321")
	west.until("kafka-configs --describe --entity-type groups --entity-name job", "54321")
	if listed, err := west.admin.ListTransactions(t.Context(), nil, nil); listed["billing"].ProducerID < 1e15 {
		t.Errorf("transactional ids: got %v (%v), want billing with a producer id of the new generation", listed, err)
	}
	at := west.produce(west.client(), "orders", "b")
	if at < (lineage.Gap{}).Offsets(1) || at > lineage.WideGapMin/2 {
		t.Errorf("the first record after the failover has offset %d, want one after a gap", at)
	}
	west.until("kafka-consumer-groups --describe --group sluice.flow.c", fmt.Sprint(at+1, at+1))
	west.sluice(0, "", "topology rollback flow")
	upstream.produce(upstream.client(), "feed", "b")
	west.sluice(0, "2 records of 1 topic", "link verify up")
}

func TestAStandbyKeepsWhatAnOldDiskOfItsSourceLacks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := newSite(t), newSite(t)
	east.create("orders", 1)
	east.produce(east.client(), "orders", "a", "b")
	east.commit("job", "orders", 1)
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	west.sluice(0, "equal", "link verify main")
	east.node.Stop()
	snapshot := filepath.Join(east.node.Dir, "snapshot")
	harness.CopyDir(t, east.node.Data(), snapshot)
	goBack := func() {
		east.node.Kill()
		harness.Must(t, os.RemoveAll(east.node.Data()))
		harness.CopyDir(t, snapshot, east.node.Data())
		east.node.Start()
	}
	east.node.Start()
	west.sluice(0, "equal", "link verify main")
	goBack()
	west.sluice(0, "equal", "link verify main") // it has lost nothing

	east.tool("user create alice --generate")
	east.tool("topic alter orders --config retention.ms=123456789")
	east.commit("job", "orders", 2)
	west.sluice(0, "equal", "link verify main")
	west.sluice(0, "paused", "link pause main")
	goBack()
	for i := range 20 { // its metadata log overtakes the one that was copied
		east.create(fmt.Sprint("new", i), 1)
	}
	east.trim("orders", 1)
	west.sluice(0, "mirroring", "link resume main")
	west.node.Kill()
	west.node.Start()
	west.until("link status main", "older than this standby", "user alice", "configs of orders", "group job", "orders 0 mirroring 0 2")
	west.until("health", "older than this standby")
	west.sluice(1, "older than this standby", "link promote main --timeout 0s")
	west.sluice(1, "--force", "link failover main")
	west.until("user list", "alice")
	west.wantCommitted("job", "orders", 2)

	west.sluice(0, "mirroring", "link resume main --accept-source")
	west.until("link status main", "!problem:", "orders 0 mirroring 1 2")
	west.wantCommitted("job", "orders", 1)
}

func TestAStandbyFollowsAScaleDown(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	east, west := newSite(t), newSite(t)
	east.create("orders", 2, "scale=ordered", "scale.settle.ms=0")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	_, err := east.admin.UpdatePartitions(t.Context(), 1, "orders")
	harness.Must(t, err)
	west.until("link status main", "orders 0 mirroring", "!orders 1", "!problem:")
}

func TestAStandbyDeletesOffsetsThatItsSourceDeletedWhileItWasDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := newSite(t), newSite(t)
	east.create("orders", 1)
	east.produce(east.client(), "orders", "a", "b")
	east.commit("retired", "orders", 1)
	east.commit("job", "orders", 1)
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	west.until("cluster inventory -o json", "retired orders")
	west.commit("own", "orders", 2)
	east.commit("later", "orders", 1)
	west.until("cluster inventory -o json", "later orders") // so the first pass has ended

	west.node.Kill()
	_, err := east.admin.DeleteGroup(t.Context(), "retired")
	harness.Must(t, err)
	west.node.Start()
	west.until("cluster inventory -o json", "job orders", "own orders", "!retired orders")
}

func TestAFailoverKeepsTheRetentionOfAPromotion(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	often := []string{"--broker-configs", "log.retention.check.interval.ms=200"}
	old, east, west := newSite(t), newSite(t), newSite(t, often...)
	old.create("orders", 1)
	old.produce(old.client(), "orders", "unread")
	old.produce(old.client(), "orders", "new")
	east.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	old.tool("topic alter orders --config retention.bytes=1")
	east.sluice(0, "now writable", "link promote old")
	west.until("link verify main", "equal on both sides")
	east.node.Kill()
	west.sluice(0, "now writable", "link failover main")
	time.Sleep(5 * time.Second) // many checks
	harness.MustContain(t, west.tool("topic consume orders --exit"), "unread")
}

func TestCopiedOffsetsOutlastAnOutageAndExpireOnlyAfterTheFailover(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	east, west := newSite(t), newSite(t, "--broker-configs", "offsets.retention.minutes=1")
	east.create("orders", 1)
	east.commit("job", "orders", east.produce(east.client(), "orders", "a", "b"))
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	west.until("group list", "job")
	east.node.Kill()
	time.Sleep(100 * time.Second) // the coordinator looks once a minute
	west.sluice(0, "now writable", "link failover main")
	time.Sleep(30 * time.Second)
	west.wantCommitted("job", "orders", 1)
	time.Sleep(30 * time.Second)
	west.until("group list", "!job")
}

// newLakeToClone returns a site whose lake has the record "a", and a stopped one without data.
func newLakeToClone(t *testing.T) (original, clone *site, await func(records string)) {
	tier.Full(t)
	t.Parallel()
	original, clone = newSite(t), newSite(t)
	lake := t.TempDir()
	original.create("orders", 1)
	file := filepath.Join(original.node.Dir, "lake.yaml")
	harness.WriteFile(t, file, `version: 1
agents:
  lake:
    channels:
      c: {type: topic, topic: orders}
    sinks:
      k: {type: hdfs, channel: c, hdfs: {path: "file://`+lake+`", fileType: DataStream, fileSuffix: .txt, rollInterval: 2}}
`)
	original.sluice(0, "", "deploy "+file)
	await = func(want string) {
		harness.Until(t, "the lake has "+want, func() bool {
			names, _ := filepath.Glob(filepath.Join(lake, "*.txt"))
			var all []byte
			for _, name := range names {
				text, err := os.ReadFile(name)
				harness.Must(t, err)
				all = append(all, text...)
			}
			return strings.Join(harness.SortedLines(string(all)), " ") == want
		})
	}
	original.produce(original.client(), "orders", "a")
	await("a")
	clone.node.Stop()
	harness.Must(t, os.RemoveAll(clone.node.Data()))
	return original, clone, await
}

func TestAStoppedSinkTakesOverTheLakesPositionOnlyForTheSameRecords(t *testing.T) {
	for name, c := range map[string]struct{ beforeCopy, afterCopy []string }{
		"a snapshot": {beforeCopy: []string{"b", "c"}},
		"a clone":    {afterCopy: []string{"b", "c"}},
	} {
		t.Run(name, func(t *testing.T) {
			original, clone, await := newLakeToClone(t)
			write := func(values []string) {
				original.node.Start()
				for _, value := range values {
					original.produce(original.client(), "orders", value)
				}
				original.node.Stop()
			}
			original.sluice(0, "", "undeploy lake")
			original.node.Stop()
			write(c.beforeCopy)
			harness.Must(t, storetest.Copy(original.node.Data(), clone.node.Data()))
			write(c.afterCopy)

			clone.node.Start()
			clone.sluice(0, "", "deploy "+filepath.Join(original.node.Dir, "lake.yaml"))
			clone.produce(clone.client(), "orders", "x", "y", "z")
			await(strings.Join(slices.Concat([]string{"a"}, c.beforeCopy, []string{"x y z"}), " "))
			clone.node.Stop()

			original.node.Start()
			original.sluice(0, "", "deploy "+filepath.Join(original.node.Dir, "lake.yaml"))
			original.produce(original.client(), "orders", "d")
			await("a b c d x y z")
		})
	}
}

func TestALakeGetsAllRecordsOfAClusterBesideItsClone(t *testing.T) {
	original, clone, await := newLakeToClone(t)
	time.Sleep(3 * time.Second)                                                   // until the sink is idle
	harness.Must(t, os.Remove(filepath.Join(original.node.Data(), "admin.sock"))) // it cannot be copied
	harness.Must(t, storetest.Copy(original.node.Data(), clone.node.Data()))
	clone.node.Start()
	clone.produce(clone.client(), "orders", "x")
	await("a x")
	clone.produce(clone.client(), "orders", "y")
	original.produce(original.client(), "orders", "b", "c")
	await("a b c x y")
}
