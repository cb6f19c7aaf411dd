package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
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

// startAfterRestore aborts the transactions that a restore into a cluster, or a repair, left hanging, unless that is done.
func (ks *kafkaService) startAfterRestore() (stop func()) {
	if ks.insideAddr() == "" {
		return nil
	}
	return task.Background(context.Background(), func(ctx context.Context) {
		defer task.Recover(task.Logged(ks.env.Log, "check for hanging transactions"))
		if err := ks.checkTransactions(ctx); err != nil && !errors.Is(err, context.Canceled) {
			ks.env.Log.Warn("cannot check for hanging transactions after the restore or repair; the next start tries again", "err", err)
		}
	})
}

func (ks *kafkaService) checkTransactions(ctx context.Context) error {
	restored, restoredErr := ks.env.store.Restored()
	checked, _, checkedErr := ks.env.store.Get(transactionsCheckedKey)
	_, repaired, repairedErr := ks.env.store.Get(persistence.UncheckedTransactionsKey())
	if err := errors.Join(restoredErr, checkedErr, repairedErr); err != nil {
		return err
	}
	incarnation := binary.BigEndian.AppendUint64(nil, restored.Incarnation)
	restoredIntoCluster := ks.cluster.meeting != nil && restored.Incarnation != 0 && !bytes.Equal(checked, incarnation)
	if !repaired && !restoredIntoCluster {
		return nil
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if conn := identified(ks.inside(address), inprocess.Identity{Node: true}); conn != nil {
			return conn, nil
		}
		return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(ks.insideAddr()), kgo.Dialer(dial), kgo.ClientID("sluice-restore"), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := backup.AbortHangingTransactions(ctx, kadm.NewClient(client), transactionsCheckEvery, ks.env.Log); err != nil {
		return err
	}
	return ks.env.store.Do(&persistence.Write{
		Sets:    []persistence.KV{{Key: transactionsCheckedKey, Value: incarnation}},
		Deletes: [][]byte{persistence.UncheckedTransactionsKey()},
	})
}

// heldPartitions are the partitions that stay offline after a restore.
func (m *membership) heldPartitions() []admin.Reason {
	if b := m.Broker(); b != nil {
		return reasonsOf("store", agent.Backoff, b.HeldLogs.HeldPartitions())
	}
	return nil
}
