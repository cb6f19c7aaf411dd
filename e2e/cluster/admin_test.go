package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// controllerAndOther returns the node that leads the metadata, and another one.
func controllerAndOther(c *harness.Cluster) (controller, other *harness.Member) {
	var info struct{ Controller int }
	harness.Until(c.T, "a controller is elected", func() bool {
		c.Nodes[1].Ask(&info, "cluster", "info")
		return info.Controller > 0
	})
	return c.Nodes[info.Controller], c.Others(c.Nodes[info.Controller])[0]
}

// readAsShareGroup writes to topic until a new share group has read from it.
func readAsShareGroup(t *testing.T, seeds []string, topic string) {
	client, err := kgo.NewClient(append(harness.Patient(), kgo.SeedBrokers(seeds...), kgo.RequestTimeoutOverhead(time.Second), kgo.ShareGroup("shared"), kgo.ConsumeTopics(topic))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	harness.Until(t, "a share group reads "+topic, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		client.Produce(t.Context(), &kgo.Record{Topic: topic}, nil)
		return client.PollFetches(ctx).NumRecords() > 0
	})
}

func TestAdministrationGoesOnRightAfterTheControllerFails(t *testing.T) {
	tier.Long(t)
	for name, fault := range map[string]struct{ begin, end func(*harness.Member) }{
		"killed": {(*harness.Member).Kill, (*harness.Member).Start},
		"frozen": {(*harness.Member).Pause, (*harness.Member).Resume},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--auto-create-topics", "--offsets-topic-num-partitions", "3", "--transaction-state-log-num-partitions", "3"}})
			c.Create("orders", 3, 3)
			c.Create("single", 3, 1) // loses a partition, for which nothing may wait
			c.Create("deployed", 3, 1)
			victim, other := controllerAndOther(c)
			servers := " --bootstrap-server " + victim.Kafka + "," + other.Kafka
			if _, errs, code := harness.CallWith(t, "first\n", strings.Fields("topic produce orders"+servers)...); code != 0 {
				t.Fatal(errs)
			}
			topology := filepath.Join(c.Dir, "topics.yaml")
			harness.WriteFile(t, topology, "version: 1\nname: topics\ntopics:\n  deployed: {partitions: 6}\n  declared: {partitions: 3}\n")

			fault.begin(victim)
			var all sync.WaitGroup
			for _, line := range []string{
				"topic create r1 -p 6 -r 1" + servers,
				"topic create r2 -p 6 -r 2" + servers,
				"topic create r3 -p 6" + servers,
				"topic produce automatic" + servers,
				"topic produce orders --property transactional.id=first" + servers,
				"scale topic orders --partitions 6" + servers,
				"scale topic single --partitions 6" + servers,
				"kafka-console-consumer --topic orders --group first --from-beginning --max-messages 1" + servers,
				"topic consume orders --offset start --exit" + servers,
				"group list" + servers,
				"deploy " + topology + " --server http://" + other.HTTP,
			} {
				all.Go(func() {
					if out, errs, code := harness.CallWith(t, "x\n", strings.Fields(line)...); code != 0 {
						t.Errorf("%s: exit %d: %s%s", line, code, out, errs)
					}
				})
			}
			all.Wait()
			readAsShareGroup(t, c.Seeds(), "r3")
			harness.Until(t, "every new partition has a leader", func() bool {
				var info struct{ Leaderless []string }
				other.Ask(&info, "cluster", "info")
				return len(info.Leaderless) == 2 // one each of single and deployed was on the victim
			})

			fault.end(victim)
			other.Do("cluster", "health", "--all", "--wait", "60s")
			for _, topic := range []string{"r3", "orders"} {
				c.AwaitInSync(topic, 6, 3)
			}
			c.AwaitInSync("__consumer_offsets", 3, 3)
			c.AwaitInSync("__transaction_state", 3, 3)
		})
	}
}

func TestLoweringTheReplicaCountIsWarnedOf(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 2, 3)
	for _, step := range [][2]string{
		{"cluster move orders/0 --to n3,n1,n2", ""},
		{"cluster move orders/0 --to n1,n3", "from 3 to 2"},
		{"scale topic orders --replicas 1 --wait 0s", "from 3 to 1"},
	} {
		_, errs, code := harness.Call(t, strings.Fields(step[0]+" --server http://"+c.Nodes[1].HTTP)...)
		if code != 0 || !strings.Contains(errs, step[1]) || strings.Contains(errs, "warning") != (step[1] != "") {
			t.Errorf("%s: exit %d, %q; want 0 and the warning %q", step[0], code, errs, step[1])
		}
	}
}

// The first release wrote no owner file, so its directories are identified by their metadata.
func TestSwappedDirectoriesOfTheReleaseAreRefused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForRelease(t, 1, checkSwappedDirectories)
}

func checkSwappedDirectories(t *testing.T, from harness.Release) {
	d := from.Data(t, "cluster-without-owners")
	c := d.Cluster(harness.ClusterSettings{})
	n1, n2 := c.Nodes[1], c.Nodes[2]
	d.Written(nil, func([]string) {
		c.StartAll()
		c.Create("orders", 3, 3)
		n1.Stop()
		n2.Kill()
		c.Nodes[3].Kill()
	})
	n1.Data, n2.Data = n2.Data, n1.Data
	for m, owner := range map[*harness.Member]*harness.Member{n1: n2, n2: n1} {
		want := fmt.Sprintf("belongs to node %s, not %s", owner.Name(), m.Name())
		if _, errs, code := harness.Call(t, m.Command()...); code != 78 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %q; want 78 and %q", m.Name(), code, errs, want)
		}
	}
	n1.Data, n2.Data = n2.Data, n1.Data
	c.StartAll()
	c.AwaitInSync("orders", 3, 3)
}
