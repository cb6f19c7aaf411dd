package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAnOldDiskSnapshotRevertsNoHost(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f := newEdgeFleet(t, 1, "127.0.0.1")
	node, snapshot := f.Nodes[1], filepath.Join(f.Dir, "snapshot")
	f.host("early", "--label", "role=web").start()
	removed := f.host("removed").start()
	f.run(0, "", "deploy", f.topology())
	node.Stop()
	harness.CopyDir(t, node.Data, snapshot)
	node.Start()

	late := f.host("late", "--label", "role=web").start()
	f.host("stranger", "--token-file", f.newToken()).start()
	f.awaitConnected(4)
	f.run(0, "", "fleet", "remove", "removed", "--force")
	removed.UntilSaid("was removed")
	f.run(0, "", "deploy", f.topology("batchSize: 100", "batchSize: 50"))
	f.run(0, "", "deploy", f.topology("batchSize: 100", "batchSize: 25"))
	node.Stop()
	harness.Must(t, errors.Join(os.RemoveAll(node.Data), os.Rename(snapshot, node.Data)))
	harness.ExpectExit(t, 0, "", "cluster", "recover", node.Data, "--as-is", "--accept-loss")
	node.Start()

	twoHosts := func(ahead int) func(admin.Fleet) bool {
		return func(v admin.Fleet) bool {
			return len(v.Hosts) == 2 && v.Totals.Connected == 2 && !slices.ContainsFunc(v.Hosts, func(h admin.FleetHost) bool {
				return len(h.Topologies) != 1 || h.Topologies[0].Version == 1 || len(h.Ahead) != ahead
			})
		}
	}
	f.await("two hosts keep their version", twoHosts(1))
	f.eventually("host stranger at 127.0.0.1 is refused", "fleet", "list")
	f.eventually("early, late; run sluice deploy", "health")
	f.eventually("hosts are refused: stranger", "cluster", "health")
	late.write(10)
	f.awaitLines()

	f.run(78, "", "deploy", f.topology("/app.log", "/../forbidden.log"))
	f.await("a failed rollout has reverted nothing", twoHosts(1))
	f.run(0, "", "deploy", f.topology())
	f.await("the unchanged files release the hosts", twoHosts(0))
}
