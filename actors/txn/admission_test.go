package txn_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestWithoutMemoryNewIDsWaitAndOnlyLongIdleOnesExpire(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		pool := membudget.NewPool(4000)
		n := start(t, t.TempDir(), 1000, func(e *txn.Env) { e.Memory, e.Config.MaxTimeout = pool, 24*time.Hour })
		initID := func(id string) *kmsg.InitProducerIDResponse {
			m := kmsg.NewPtrInitProducerIDRequest()
			m.Version, m.TransactionalID, m.TransactionTimeoutMillis = 5, &id, 24*3600*1000
			return ask[*kmsg.InitProducerIDResponse](n, m)
		}
		open := initID("open")
		n.add("open", open.ProducerID, open.ProducerEpoch, 0)
		ids := 0
		for ; ids < 100 && initID(fmt.Sprint(ids)).ErrorCode == 0; ids++ {
			<-time.After(time.Second)
		}
		if code, s := initID("new").ErrorCode, pool.Stats(); code != kerr.ThrottlingQuotaExceeded.Code || s.Used > s.Limit || n.state("0") != "Empty" {
			t.Fatalf("after %d ids a new one gets error %d: %+v", ids, code, s)
		}
		<-time.After(2 * time.Hour)
		initID("new")
		<-time.After(time.Second)
		if code := initID("new").ErrorCode; code != 0 {
			t.Errorf("once ids have been idle for hours, a new one gets error %d", code)
		}
		oldest := ask[*kmsg.DescribeTransactionsResponse](n, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"0"}})
		if code := codeOf(oldest); code != kerr.TransactionalIDNotFound.Code || n.state(fmt.Sprint(ids-1)) != "Empty" || n.state("open") != "Ongoing" {
			t.Errorf("the longest idle id gets error %d; want it alone gone, and not the newest or the open transaction", code)
		}
		n.stop()
		if used := pool.Stats().Used; used != 0 {
			t.Errorf("a stopped coordinator holds %d bytes", used)
		}
		<-time.After(time.Minute) // the actor system's timers end
	})
}
