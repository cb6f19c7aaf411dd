package connectors

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestIcebergTableLosesAKeyThatIsDeletedDuringALongOutage(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--broker-configs", "log.cleaner.backoff.ms=200"}})
	m, table, file := c.Nodes[1], localTable(c, "orders"), icebergFile(c, "orders", localWarehouse(c))
	topics := []string{"orders", "unread"}
	for _, topic := range topics {
		c.Create(topic, 1, 3, "cleanup.policy", "compact", "delete.retention.ms", "100", "segment.ms", "100", "min.cleanable.dirty.ratio", "0")
	}
	send := func(key int, value []byte) {
		for _, topic := range topics {
			harness.Must(t, c.Client().ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, key), Value: value}).FirstErr())
		}
	}
	put := func(id int) { send(id, fmt.Appendf(nil, `{"id":%d}`, id)) }
	has := func(topic string, key int) bool {
		return slices.Contains(strings.Fields(m.Do("topic", "consume", topic, "--exit", "--format", `%k\n`)), fmt.Sprint(key))
	}
	deleteForGood := func(key int, from string) {
		send(key, nil)
		eventually(t, func() error {
			put(2)
			if has(from, key) {
				return fmt.Errorf("topic %s keeps the tombstone of %d", from, key)
			}
			return nil
		})
	}
	health := func() (all string) {
		for _, m := range c.Nodes[1:] {
			stdout, stderr, _ := harness.Call(t, "health", "--server", m.HTTP)
			all += stdout + stderr
		}
		return all
	}

	put(9)
	deleteForGood(9, "orders") // before the first read, which misses nothing by that
	put(0)
	put(1)
	m.Do("deploy", file)
	untilOrders(t, table, 0, 3)
	m.Do("undeploy", "lake")
	deleteForGood(0, "unread")
	m.Kill()
	m.Start()
	m.Do("deploy", file)
	untilOrders(t, table, 1, 3)
	if got := health(); strings.Contains(got, "tombstones") {
		t.Errorf("health says %s", got)
	}

	m.Do("undeploy", "lake")
	_, err := c.Admin().DeleteGroup(t.Context(), "sluice.lake.in")
	harness.Must(t, err)
	deleteForGood(1, "orders")
	m.Do("deploy", file)
	eventually(t, func() error {
		if got := health(); !strings.Contains(got, "removed tombstones") || !strings.Contains(got, "sluice.state.lake.in") {
			return errors.New("health says " + got)
		}
		return nil
	})
}
