package node_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/backup"
	"github.com/sluicehq/sluice/runtime/node"
)

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func awaitAgents(t *testing.T, n *node.Node, want int) {
	t.Helper()
	for ctx := soon(t); len(n.Reporter.Status().Agents) != want; {
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			t.Fatalf("%d agents run, want %d", len(n.Reporter.Status().Agents), want)
		}
	}
}

func produceOrder(t *testing.T, c *kgo.Client) error {
	return c.ProduceSync(soon(t), &kgo.Record{Topic: "orders", Value: []byte("order")}).FirstErr()
}

func withOrders(t *testing.T, dir string) *node.Node {
	t.Helper()
	n := withKafka(t, dir)
	_, err := kadm.NewClient(client(t, n)).CreateTopic(soon(t), 1, 1, nil, "orders")
	noError(t, err, produceOrder(t, client(t, n)))
	return n
}

func TestAFenceStopsClientsAndTopologiesUntilItIsLifted(t *testing.T) {
	t.Parallel()
	n := withOrders(t, t.TempDir())
	defer stop(t, n)
	fence := func(kind lineage.FenceKind) {
		noError(t, n.Cluster.Broker().Catalog.Controller().SetFence(soon(t), lineage.Fence{Kind: kind, Why: "west is ahead"}))
	}
	local := topology(t, tailToFile(place(t), "file"))
	_, err := n.Agents.Deploy(soon(t), local)
	noError(t, err)

	fence(lineage.Superseded)
	awaitAgents(t, n, 0)
	if err := produceOrder(t, client(t, n)); !errors.Is(err, kerr.PolicyViolation) || n.Reporter.Status().Ready() {
		t.Errorf("superseded: produce: %v; ready: %v", err, n.Reporter.Status().Ready())
	}
	if _, err := n.Agents.Registry().Plan(nil, local); err == nil || !strings.Contains(err.Error(), "west is ahead") {
		t.Errorf("deploy: %v, want the reason for the fence", err)
	}

	fence(lineage.Restoring)
	own, err := n.Kafka.LocalClients().ForNode()
	noError(t, err)
	defer own.Close()
	noError(t, produceOrder(t, own))
	outside := client(t, n).SeedBrokers()[0]
	orders, _ := n.Cluster.Broker().Catalog.Controller().Image().Topic("orders")
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: orders.ID, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 1000, CurrentLeaderEpoch: -1}}}}
	fetched, err := fetch.RequestWith(soon(t), outside)
	noError(t, err)
	offsets, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}}}).RequestWith(soon(t), outside)
	noError(t, err)
	got := []int16{fetched.Topics[0].Partitions[0].ErrorCode, offsets.Groups[0].ErrorCode}
	if want := []int16{kerr.ReplicaNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code}; !slices.Equal(got, want) {
		t.Errorf("restoring: Fetch and OffsetFetch answer %v, want %v", got, want)
	}

	fence("")
	awaitAgents(t, n, 1)
	noError(t, produceOrder(t, client(t, n)))
}

func TestARestoreBeginsOneGeneration(t *testing.T) {
	t.Parallel()
	original := withOrders(t, t.TempDir())
	var file bytes.Buffer
	noError(t, original.Backup(soon(t), &file))
	stop(t, original)
	dir := t.TempDir()
	summary, err := backup.Restore(soon(t), &file, dir, backup.RestoreOptions{Rehearse: true})
	noError(t, err)
	for range 2 {
		n := withKafka(t, dir)
		image := n.Cluster.Broker().Catalog.Controller().Image()
		if g := image.Lineage().Current(); g.Number != 2 || !g.Branch.Equal(summary.Taken) || image.Fence().Kind != lineage.Rehearsal {
			t.Errorf("%v, branched at %v, with fence %q; want a rehearsal in generation 2 from %v", g, g.Branch, image.Fence().Kind, summary.Taken)
		}
		_, err := n.Agents.Deploy(soon(t), topology(t, tailToFile(place(t), "file")))
		noError(t, err, produceOrder(t, client(t, n)))
		if s := n.Reporter.Status(); len(s.Agents) > 0 || !s.Ready() {
			t.Errorf("the rehearsal runs %d agents, or is not ready: %v", len(s.Agents), s.Reasons())
		}
		stop(t, n)
	}
}

func TestRecordsOutliveARepairThatLosesTheListOfTopics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stop(t, withOrders(t, dir))
	changeStore(t, dir, func(s *persistence.Store) error {
		return errors.Join(s.DeleteLog(partition.LogName(controller.TopicID{15: 1}, 0)),
			s.Do(&persistence.Write{Sets: []persistence.KV{{Key: persistence.RepairedKey(), Value: []byte{1}}}}))
	})
	removeMetadataCopy(t, dir)
	n := withKafka(t, dir)
	defer stop(t, n)
	noError(t, client(t, n, kgo.ConsumeRegex(), kgo.ConsumeTopics("^recovered-")).PollRecords(soon(t), 1).Err())
}
