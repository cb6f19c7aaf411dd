package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/backup"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
)

// transactionsCheckedKey holds the incarnation of the last restore after which no
// transaction hangs any more.
var transactionsCheckedKey = persistence.NodeKey("restored/transactions-checked")

const transactionsCheckEvery = 3 * time.Second

// afterRestore is the background work of a node that was restored into a cluster.
type afterRestore struct {
	mu      sync.Mutex
	stopped bool
	cancel  context.CancelFunc
	work    sync.WaitGroup
}

// start has n abort the transactions that a restore left hanging, unless that is done.
func (a *afterRestore) start(n *Node) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped || n.meeting == nil || n.insideAddr() == "" {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel = cancel
	a.work.Go(task.Guard(task.Logged(n.opt.Log, "check for hanging transactions"), func() {
		if err := checkTransactions(ctx, n); err != nil && !errors.Is(err, context.Canceled) {
			n.opt.Log.Warn("cannot check for hanging transactions after the restore; the next start tries again", "err", err)
		}
	}))
}

func (a *afterRestore) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped = true; a.cancel != nil {
		a.cancel()
	}
	a.work.Wait()
}

func checkTransactions(ctx context.Context, n *Node) error {
	restored, err := n.store.Restored()
	if err != nil || restored.Incarnation == 0 {
		return err
	}
	incarnation := binary.BigEndian.AppendUint64(nil, restored.Incarnation)
	if checked, _, err := n.store.Get(transactionsCheckedKey); err != nil || bytes.Equal(checked, incarnation) {
		return err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if conn := identified(n.inside(address), inprocess.Identity{Node: true}); conn != nil {
			return conn, nil
		}
		return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(n.insideAddr()), kgo.Dialer(dial), kgo.ClientID("sluice-restore"), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := backup.AbortHangingTransactions(ctx, kadm.NewClient(client), transactionsCheckEvery, n.opt.Log); err != nil {
		return err
	}
	return n.store.Do(&persistence.Write{Sets: []persistence.KV{{Key: transactionsCheckedKey, Value: incarnation}}})
}

// heldPartitions are the partitions that stay offline after a restore.
func (n *Node) heldPartitions() (reasons []admin.Reason) {
	if b := n.Broker(); b != nil {
		for _, why := range b.HeldPartitions() {
			reasons = append(reasons, admin.Reason{Part: "store", State: agent.Backoff, Reason: why})
		}
	}
	return reasons
}
