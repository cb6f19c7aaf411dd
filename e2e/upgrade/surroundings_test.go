package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// surroundings are the tier, the edge host and the standby of a cluster. The host's lines go into
// a topic that keeps them only in the tier, and that the standby copies.
type surroundings struct {
	edgeHost
	cluster    *harness.Cluster
	standby    *harness.Member
	fleetPorts []string // of each node
	written    []string
}

// startWithSurroundings starts a cluster of the last release, with a host and a standby of that release.
func startWithSurroundings(c *harness.Cluster) *surroundings {
	t, released := c.T, harness.LastRelease(c.T).Wrap(c.T)
	s := &surroundings{cluster: c, standby: harness.Standalone(t)}
	c.Args = slices.Concat(c.Args, harness.CoordinatorArgs(), []string{
		"--tier", "file://" + harness.WorkDir(t), "--tier-interval", "1s", "--broker-configs", "log.retention.check.interval.ms=1000",
	})
	for _, m := range c.Others() {
		port := harness.FreeAddr(t)
		s.fleetPorts, m.Args = append(s.fleetPorts, port), append(m.Args, "--fleet", port)
	}
	c.StartAll()
	c.Create("lines", 1, 3, "remote.storage.enable", "true", "local.retention.ms", "1")
	s.edgeHost = edgeHost{t: t, dir: c.Dir, fleet: strings.Join(s.fleetPorts, ",")}
	s.join(c.Nodes[1], released)

	s.standby.Wrap = released
	s.standby.Args = append(harness.CoordinatorArgs(), "--tier", "file://"+harness.WorkDir(t), "--tier-interval", "1s")
	s.standby.Start()
	c.Nodes[1].Do("link", "allow-standby", "User:ANONYMOUS")
	s.standby.Do("link", "create", "main", "--from", strings.Join(c.Seeds(), ","), "--standby")
	s.write()
	s.check()
	return s
}

func (s *surroundings) upgradeHost() {
	s.write()
	s.host.Stop()
	s.write()
	s.startHost(nil)
}

// write appends lines to the host's log.
func (s *surroundings) write() {
	from := len(s.written)
	for i := range recordsPerStep {
		s.written = append(s.written, fmt.Sprintf("line%05d", from+i))
	}
	s.logLines(s.written[from:])
}

// check waits until the tier and the standby have each line once, and in order.
func (s *surroundings) check() {
	s.t.Helper()
	harness.Until(s.t, "the host's lines are only in the tier", func() bool {
		starts, err := s.cluster.Admin().ListLocalLogStartOffsets(s.t.Context(), "lines")
		return err == nil && starts["lines"][0].Offset >= int64(len(s.written))
	})
	for _, c := range []*harness.Cluster{s.cluster, s.standby.C} {
		harness.MustDeliver(s.t, strings.Fields(c.ReadCommitted("lines", 1, s.written[len(s.written)-1])[0]), s.written)
	}
}

// awaitEqualStandby compares all that the standby copies. The clients must have stopped.
func (s *surroundings) awaitEqualStandby() {
	var out, errs string
	harness.Describes.Store(s.t.Name(), func() { s.t.Log(out, errs) })
	harness.Until(s.t, "the standby equals the cluster", func() bool {
		time.Sleep(300 * time.Millisecond)
		out, errs, _ = harness.Call(s.t, "link", "verify", "main", "--server", s.standby.Data)
		return strings.Contains(out, "equal on both sides")
	})
}
