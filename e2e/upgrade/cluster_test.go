package upgrade

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// startReleased starts a cluster on the last release. One that this build has bootstrapped would refuse its nodes.
func startReleased(t *testing.T, settings harness.ClusterSettings) *harness.Cluster {
	c := prepareReleased(t, settings)
	c.StartAll()
	return c
}

func prepareReleased(t *testing.T, settings harness.ClusterSettings) *harness.Cluster {
	released := harness.LastRelease(t).Wrap(t)
	c := harness.PrepareCluster(t, settings)
	harness.Describes.Store(t.Name(), c.Describe)
	for _, m := range c.Others() {
		m.Wrap = released
	}
	return c
}

// upgrade restarts the nodes on this build, one at a time.
func upgrade(nodes ...*harness.Member) {
	for _, m := range nodes {
		m.Stop()
		m.Wrap = nil
		m.Start()
	}
}

func clusterVersion(asked *harness.Member) release.Number {
	var info struct{ ClusterVersion release.Number }
	asked.Ask(&info, "cluster", "info")
	return info.ClusterVersion
}

func awaitCurrentVersion(c *harness.Cluster) {
	for _, m := range c.Others() {
		harness.Until(c.T, m.Name()+" has this build's cluster version", func() bool { return clusterVersion(m) == release.Current })
	}
}

// Three nodes of the last release are upgraded one at a time, under sluice verify, producers and a
// consumer group. At each stage the mixed cluster is administered and runs transactions. It uploads
// to a tier, a standby copies it, and an edge host writes to it; those two are upgraded on the way.
func TestARollingUpgradeFromTheReleaseLosesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	rollingUpgrade(t)
}

func TestARollingUpgradeWithTLSLosesNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	files := harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t)}
	files.IssueCertificates("node")
	rollingUpgrade(t, "--cluster-key", files.File("cluster.key", []byte(rand.Text())), "--cluster-ca", filepath.Join(files.Dir, "ca.crt"),
		"--cluster-cert", filepath.Join(files.Dir, "node.crt"), "--cluster-cert-key", filepath.Join(files.Dir, "node.key"))
}

func rollingUpgrade(t *testing.T, args ...string) {
	c := prepareReleased(t, harness.ClusterSettings{Args: args})
	rnd := harness.Choices(t, 1500)
	order := rnd.Perm(3)
	for _, m := range c.Nodes[1:] {
		harness.NewKeyFile(t, m.Data+".keys")
		m.Args = append(m.Args, "--encryption-key-file", m.Data+".keys")
	}
	last := c.Nodes[1+order[2]]
	last.Args = append(last.Args, "--cluster-direct", "any")
	around := startWithSurroundings(c)
	// They are upgraded after the node of that stage. -1 is before the first node.
	hostStage, standbyStage := rnd.IntN(4)-1, rnd.IntN(4)-1
	t.Logf("the host is upgraded at stage %d, the standby at stage %d", hostStage, standbyStage)
	upgradeAround := func(stage int) {
		if stage == hostStage {
			around.upgradeHost()
		}
		if stage == standbyStage {
			upgrade(around.standby)
		}
	}
	c.Create("verify", 3, 3, "remote.storage.enable", "true")
	verify := harness.StartVerify(t, c.Admin(), "--bootstrap-server", strings.Join(c.Seeds(), ","))
	tr := c.Begin(rnd, "orders", 6, 3)
	group := harness.NewBilling(c)
	leave := group.Joins("reader")
	defer leave()
	upgradeAround(-1)

	for stage, i := range order {
		m := c.Nodes[1+i]
		topic := fmt.Sprintf("stage%d", stage)
		c.Create(topic, 3, 3)
		// Half of the transactions run while the node is replaced.
		var ended atomic.Int32
		halfway, done := make(chan struct{}), make(chan struct{})
		w := check.Workload{
			Seeds: c.Seeds(), Topic: topic, Partitions: 3, Writers: 3, Transactions: 120, RecordsMax: 6, Abort: 0.25,
			Timeout: 20 * time.Second, Seed: rnd.Uint64(), Options: harness.Patient(),
			Ended: func(int) {
				if ended.Add(1) == 60 {
					close(halfway)
				}
			},
		}
		go func() {
			defer close(done)
			t.Run("transactions while "+m.Name()+" is upgraded", func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*harness.StillMax)
				defer cancel()
				harness.Transact(t, ctx, w, func() {}, func() string { return "" }, func() string { return "" })
			})
		}()
		select {
		case <-halfway:
		case <-done:
		}
		around.write()
		m.Stop()
		around.write()
		tr.Heals()
		m.Wrap = nil
		m.Start()
		<-done
		c.AwaitInSync("orders", 6, 3)
		harness.Until(t, "the node is connected directly", func() bool { return m.DirectPeers() == len(c.Others(m)) })
		m.ListensOn(m.Kafka, m.HTTP, m.Listen, around.fleetPorts[i])

		// Every node, old or new, must apply what the new one decides or forwards.
		m.Do("topic", "alter", topic, "--config", "retention.ms=86400000")
		m.Do("scale", "topic", topic, "--partitions", "4")
		c.AwaitInSync(topic, 4, 3)
		for _, asked := range c.Nodes[1:] {
			asked.Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
		}
		tr.Flows(300)
		verify.AwaitWrites()
		upgradeAround(stage)
		around.write()
		around.check()
		if version := clusterVersion(m); m != last && version == release.Current {
			t.Errorf("the cluster version is %d while %s runs the release", version, last.Name())
		}
	}
	awaitCurrentVersion(c)
	tr.Flows(300)
	verify.AwaitWrites()
	tr.Judge()
	if r, code := verify.Interrupt(); code != 0 || r.Verdict != "passed" || r.Acknowledged == 0 || r.Found != r.Acknowledged {
		t.Errorf("sluice verify exits with %d: %+v", code, r)
	}
	around.write()
	around.check()

	ends, err := c.Admin().ListEndOffsets(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, end := range ends["orders"] {
		total += int(end.Offset)
	}
	harness.Until(t, fmt.Sprintf("the group has read all %d records", total), func() bool {
		group.Mu.Lock()
		defer group.Mu.Unlock()
		return len(group.Seen) == total
	})
	leave()
	around.awaitEqualStandby()
	c.StopAll()
	for _, m := range c.Nodes[1:] {
		log, err := os.ReadFile(m.Stderr())
		if n := strings.Count(string(log), "cluster version raised"); n != 1 {
			t.Errorf("%s has logged the rise of the cluster version %d times, want once (%v)", m.Name(), n, err)
		}
	}
}

// Nodes of earlier releases than the last cannot run beside this build, so they stop together.
func TestAClusterOfTheReleaseThatIsStoppedWholeGoesOn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "cluster")
		c := d.Cluster(harness.ClusterSettings{Args: append(harness.CoordinatorArgs(), "--default-replication-factor", "2")})
		harness.Describes.Store(t.Name(), c.Describe)
		encrypted, killed := c.Nodes[1], c.Nodes[3]
		if !from.First {
			encrypted.Args = append(encrypted.Args, "--encryption-key-file", d.Path("keys"))
		}
		ledger := c.LedgerOf("ledger")
		d.Written(ledger, func(released []string) {
			if !from.First {
				harness.Must(t, harness.Command(released, "encryption", "init", d.Path("keys")).Run())
			}
			c.StartAll()
			c.Create("ledger", harness.Coordinators, 2)
			c.Create("orders", 3, 3)
			harness.ProduceTo(t, c.NewClient(), "orders", 3, "everywhere")
			ledger.Write()
			c.AwaitInSync("orders", 3, 3)
			killed.Kill()
			harness.ProduceTo(t, c.NewClient(), "orders", 3, "missed")
			c.StopAll()
		})
		if harness.WhyNoStrace() == "" {
			killInEachStep(t, encrypted.Data, encrypted.Command())
		}
		c.StartAll()
		awaitCurrentVersion(c)
		ledger.Check()
		ledger.Write()
		ledger.AwaitLayout(2, 3)
		c.AwaitInSync("orders", 3, 3)
		harness.ProduceTo(t, c.NewClient(), "orders", 3, "upgraded")
		harness.MustDeliver(t, c.ReadCommitted("orders", 3, "upgraded"), slices.Repeat([]string{"everywhere missed upgraded"}, 3))
		c.Nodes[2].Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
		c.Nodes[2].Stop()
		ledger.Write()
		ledger.Check()
		c.StopAll()
		harness.ExpectExit(t, 0, "", "check", killed.Data)
	})
}
