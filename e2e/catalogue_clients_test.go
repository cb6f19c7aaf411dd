package e2e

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

	"github.com/sluicehq/sluice/e2e/tier"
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
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2730), "orders", 6, 3)
	var frozen sync.RWMutex
	zombie := c.newClient(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return catalogueFreezableConn{conn, &frozen}, err
		}))
	ctx, cancel := context.WithTimeout(t.Context(), stillMax)
	defer cancel()
	mustSucceed(t, zombie.PollFetches(ctx).Err())
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "billing"
	commit.MemberID, commit.Generation = zombie.GroupMetadata()
	frozen.Lock()
	thaw := sync.OnceFunc(frozen.Unlock)
	defer thaw()

	g := newBilling(c)
	leave := g.joins("successor")
	defer leave()
	until(t, "the successor owns every partition", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return len(g.owners) == 6
	})
	topic, err := c.topic(c.admin(), "orders")
	mustSucceed(t, err)
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", TopicID: topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1 << 40}}}}
	answer, err := commit.RequestWith(t.Context(), c.client())
	mustSucceed(t, err)
	if err := kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.UnknownMemberID) {
		t.Errorf("a commit of the expired member: got %v, want %v", err, kerr.UnknownMemberID)
	}
	thaw()
	zombie.Close()
	tr.judge()
	g.awaitAll(tr)
	leave()
	g.judge()
	c.stopAll()
}

// The coordinator is killed too, so its successor must enforce the timeout.
func TestCatalogueStalledTransactionIsAborted(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("payments", 1, 3)
	stalled := c.newClient(kgo.TransactionalID("stalled"), kgo.TransactionTimeout(4*time.Second))
	mustSucceed(t, stalled.BeginTransaction())
	produceTo(t, stalled, "payments", 1, "stalled")
	found := c.admin().FindTxnCoordinators(t.Context(), "stalled")
	mustSucceed(t, found.Error())
	coordinator := c.nodes[found["stalled"].NodeID]
	coordinator.kill()
	produceTo(t, c.newClient(), "payments", 1, "later")
	if got := c.readCommitted("payments", 1, "later")[0]; got != "later" {
		t.Errorf("a read_committed consumer got %q, want only the later record", got)
	}
	coordinator.start()
	if err := stalled.EndTransaction(t.Context(), kgo.TryCommit); !errors.As(err, new(*kerr.Error)) {
		t.Errorf("the commit after the timeout: got %v, want the broker to refuse it", err)
	}
	c.stopAll()
}

// One actor of each kind in a node's tree is killed, under producers and a consumer group.
func TestCatalogueEveryKindOfBrokerActorIsKilled(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2731), "orders", 3, 3)
	g := newBilling(c)
	leave := g.joins("reader")
	defer leave()
	c.create("payments", 1, 3)
	commit := openTransaction(c, "payments")
	until(t, "the group reads", func() bool { return g.read() > 0 })

	numbers, killed := regexp.MustCompile(`\d+`), map[string]bool{}
	for _, m := range c.nodes[1:] {
		tree := parts(t, m.data)
		for _, path := range slices.Sorted(maps.Keys(tree)) {
			kind := numbers.ReplaceAllString(path, "N")
			if path == "" || killed[kind] {
				continue
			}
			if _, errs, code := call(t, "actor", "kill", path, "--server", m.data); code != 0 {
				mustContain(t, errs, "its connection may have closed")
				continue
			}
			killed[kind] = true
			until(t, path+" is restarted or gone", func() bool {
				p, exists := parts(t, m.data)[path]
				return !exists || p.State == "RUNNING" && p.Restarts > tree[path].Restarts
			})
			tr.heals()
		}
	}
	mustContain(t, fmt.Sprint(killed), "broker/controller", "broker/partition/orders-N", "broker/group/N", "broker/txn/N")
	commit()
	tr.judge()
	g.awaitAll(tr)
	leave()
	g.judge()
	c.stopAll()
}
