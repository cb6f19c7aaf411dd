package cluster

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheRightDiskAfterAWrongOneReusesNoOffset(t *testing.T) {
	tier.Long(t)
	for _, wrong := range []string{"empty", "snapshot"} {
		t.Run(wrong, func(t *testing.T) {
			t.Parallel()
			c := harness.NewCluster(t, harness.ClusterSettings{})
			c.Create("single", 1, 1)
			c.Create("orders", 1, 3)
			m := c.Leader("single", 0)
			other := m.Data + ".other"
			swap := func() {
				m.Stop()
				harness.Must(t, errors.Join(os.Rename(m.Data, m.Data+".away"), os.Rename(other, m.Data), os.Rename(m.Data+".away", other)))
				m.Start()
			}
			write := func(value string) int64 {
				client := c.NewClient()
				defer client.Close()
				harness.ProduceTo(t, client, "orders", 1, value)
				return harness.ProduceTo(t, client, "single", 1, value).Offset
			}
			write("first")
			if m.Stop(); wrong == "snapshot" {
				harness.CopyDir(t, m.Data, other)
			} else {
				harness.Must(t, os.Mkdir(other, 0o700))
			}
			m.Start()
			write("second")

			swap()
			var highest int64
			for range 100 { // more than any log of the right disk has
				highest = write("wrong")
			}
			harness.Until(t, "health names the partition", func() bool {
				out, _, _ := harness.Call(t, "cluster", "health", "--server", m.Data)
				return strings.Contains(out, "1 partition (single-0) had no other replica")
			})

			swap()
			if next := write("third"); next <= highest {
				t.Errorf("the right disk goes on at offset %d, and the wrong one has given out %d", next, highest)
			}
			wantCommitted(t, c, "single", "first second third")
			c.AwaitInSync("orders", 1, 3)
			wantCommitted(t, c, "orders", "first second "+strings.Repeat("wrong ", 100)+"third")

			for _, step := range []func(){swap, swap, swap, func() {
				m.Stop()
				harness.Must(t, errors.Join(os.RemoveAll(m.Data), os.Mkdir(m.Data, 0o700)))
				m.Start()
			}} {
				highest = write("before")
				step()
				if next := write("after"); next <= highest {
					t.Errorf("another directory goes on at offset %d, and the last has given out %d", next, highest)
				}
			}
		})
	}
}
