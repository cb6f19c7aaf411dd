package txn_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/txn"
)

func TestARestoreReplacesTheProducerIDOfATransactionalID(t *testing.T) {
	const floor = 1 << 50
	for name, c := range map[string]struct{ block, want int64 }{
		"the controller was restored later":   {floor + 5_000_000, floor + 5_000_000},
		"the controller was restored earlier": {floor - 5_000_000, floor - 5_000_000},
		"the controller was not restored":     {1000, 7},
	} {
		config := txn.DefaultConfig
		config.MinProducerID = floor
		coordinator := txn.NewCoordinator(config)
		coordinator.Loaded(1)
		initWith := func(nextID int64) int64 {
			coordinator.IDs(1, nextID, 1)
			coordinator.Handle(1, &txn.Request{Body: &kmsg.InitProducerIDRequest{
				TransactionalID: new("t"), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1,
			}})
			coordinator.Written(1, "t", 0)
			for _, out := range coordinator.Take() {
				if answer, ok := out.(txn.Answer); ok {
					return answer.Response.(*kmsg.InitProducerIDResponse).ProducerID
				}
			}
			return -1
		}
		initWith(7)
		if got := initWith(c.block); got != c.want {
			t.Errorf("%s: producer id %d, want %d", name, got, c.want)
		}
	}
}
