package cluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A few small records lie only in Badger, so the repair leaves an empty log, which does not know of a move.
func TestARepairedOnlyReplicaLeadsAlthoughItHasMoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, is := range map[string]struct{ moving, backedUp bool }{
		"it has moved":                   {},
		"it is moving":                   {moving: true},
		"it has moved, and is backed up": {backedUp: true},
		"it is moving, and is backed up": {moving: true, backedUp: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var c *harness.Cluster
			var want string
			if is.backedUp {
				c, want = directoryStore(t).cluster(t, 3, "--tier-backup"), "first second"
			} else {
				c = harness.PrepareCluster(t, harness.ClusterSettings{})
			}
			c.StartAll()
			c.Create("orders", 1, 1)
			only := c.Leader("orders", 0)
			other := c.Others(only)[0]
			if !is.moving {
				only, other = other, only
				other.Do("cluster", "move", "orders/0", "--to", only.Name())
			}
			produceEach(t, c, "orders", "first", "second")
			if written := time.Now(); is.backedUp {
				harness.Until(t, "a restore point", func() bool { return tierOf(t, other.HTTP).RestorePoint.After(written) })
			}
			only.Stop()
			if is.moving {
				other.Do("cluster", "move", "orders/0", "--to", only.Name()+","+other.Name(), "--wait", "0s")
			}
			harness.Must(t, os.RemoveAll(filepath.Join(only.Data, "badger")))
			mustNameTopics(t, 0, "repair", only.Data, "--accept-loss")

			only.Start()
			other.Do("cluster", "health", "--all", "--wait", "60s")
			if last := wantCommitted(t, c, "orders", want); last.Offset < 2 {
				t.Errorf("offset %d is assigned twice", last.Offset)
			}
		})
	}
}
