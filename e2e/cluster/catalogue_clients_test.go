package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueFreezableConn stays open and sends nothing while frozen is locked, like the socket of a stopped process.
type catalogueFreezableConn struct {
	net.Conn
	frozen *sync.RWMutex
}

func (c catalogueFreezableConn) Write(p []byte) (int, error) {
	c.frozen.RLock()
	defer c.frozen.RUnlock()
	return c.Conn.Write(p)
}

func TestCatalogueFrozenGroupMemberLosesItsPartitions(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2730), "orders", 6, 3)
	var frozen sync.RWMutex
	zombie := c.NewClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return catalogueFreezableConn{conn, &frozen}, err
		}))
	ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
	defer cancel()
	harness.Must(t, zombie.PollFetches(ctx).Err())
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "billing"
	commit.MemberID, commit.Generation = zombie.GroupMetadata()
	frozen.Lock()
	thaw := sync.OnceFunc(frozen.Unlock)
	defer thaw()

	g := harness.NewBilling(c)
	leave := g.Joins("successor")
	defer leave()
	harness.Until(t, "the successor owns every partition", func() bool {
		g.Mu.Lock()
		defer g.Mu.Unlock()
		return len(g.Owners) == 6
	})
	topic, err := c.Topic(c.Admin(), "orders")
	harness.Must(t, err)
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1 << 40}}}}
	answer, err := commit.RequestWith(t.Context(), c.Client())
	harness.Must(t, err)
	if err := kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.UnknownMemberID) {
		t.Errorf("a commit of the expired member: got %v, want %v", err, kerr.UnknownMemberID)
	}
	thaw()
	zombie.Close()
	tr.Judge()
	g.AwaitAll(tr)
	leave()
	g.Verify()
	c.StopAll()
}

// The coordinator is killed too, so its successor must enforce the timeout.
func TestCatalogueStalledTransactionIsAborted(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("payments", 1, 3)
	stalled := c.NewClient(kgo.TransactionalID("stalled"), kgo.TransactionTimeout(4*time.Second))
	harness.Must(t, stalled.BeginTransaction())
	harness.ProduceTo(t, stalled, "payments", 1, "stalled")
	found := c.Admin().FindTxnCoordinators(t.Context(), "stalled")
	harness.Must(t, found.Error())
	coordinator := c.Nodes[found["stalled"].NodeID]
	coordinator.Kill()
	harness.ProduceTo(t, c.NewClient(), "payments", 1, "later")
	if got := c.ReadCommitted("payments", 1, "later")[0]; got != "later" {
		t.Errorf("a read_committed consumer got %q, want only the later record", got)
	}
	coordinator.Start()
	if err := stalled.EndTransaction(t.Context(), kgo.TryCommit); !errors.As(err, new(*kerr.Error)) {
		t.Errorf("the commit after the timeout: got %v, want the broker to refuse it", err)
	}
	c.StopAll()
}

// One actor of each kind in a node's tree is killed, under producers and a consumer group.
func TestCatalogueEveryKindOfBrokerActorIsKilled(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2731), "orders", 3, 3)
	g := harness.NewBilling(c)
	leave := g.Joins("reader")
	defer leave()
	c.Create("payments", 1, 3)
	commit := openTransaction(c, "payments")
	harness.Until(t, "the group reads", func() bool { return g.Read() > 0 })

	numbers, killed := regexp.MustCompile(`\d+`), map[string]bool{}
	for _, m := range c.Nodes[1:] {
		tree := harness.Actors(t, m.Data)
		for _, path := range slices.Sorted(maps.Keys(tree)) {
			kind := numbers.ReplaceAllString(path, "N")
			if path == "" || killed[kind] {
				continue
			}
			if _, errs, code := harness.Call(t, "actor", "kill", path, "--server", m.Data); code != 0 {
				harness.MustContain(t, errs, "its connection may have closed")
				continue
			}
			killed[kind] = true
			harness.Until(t, path+" is restarted or gone", func() bool {
				p, exists := harness.Actors(t, m.Data)[path]
				return !exists || p.State == "RUNNING" && p.Restarts > tree[path].Restarts
			})
			tr.Heals()
		}
	}
	harness.MustContain(t, fmt.Sprint(killed), "broker/controller", "broker/partition/orders-N", "broker/group/N", "broker/txn/N")
	commit()
	tr.Judge()
	g.AwaitAll(tr)
	leave()
	g.Verify()
	c.StopAll()
}
