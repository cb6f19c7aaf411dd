package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// controllerAndOther returns the node that leads the metadata, and another one.
func (c *cluster) controllerAndOther() (controller, other *member) {
	var info struct{ Controller int }
	until(c.t, "a controller is elected", func() bool {
		c.nodes[1].ask(&info, "cluster", "info")
		return info.Controller > 0
	})
	return c.nodes[info.Controller], c.others(c.nodes[info.Controller])[0]
}

// readAsShareGroup writes to topic until a new share group has read from it.
func readAsShareGroup(t *testing.T, seeds []string, topic string) {
	client, err := kgo.NewClient(append(patient(), kgo.SeedBrokers(seeds...), kgo.RequestTimeoutOverhead(time.Second), kgo.ShareGroup("shared"), kgo.ConsumeTopics(topic))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	until(t, "a share group reads "+topic, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		client.Produce(t.Context(), &kgo.Record{Topic: topic}, nil)
		return client.PollFetches(ctx).NumRecords() > 0
	})
}

func TestAdministrationGoesOnRightAfterTheControllerFails(t *testing.T) {
	long(t)
	for name, fault := range map[string]struct{ begin, end func(*member) }{
		"killed": {(*member).kill, (*member).start},
		"frozen": {(*member).pause, (*member).resume},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, clusterSettings{args: []string{"--auto-create-topics", "--offsets-topic-num-partitions", "3", "--transaction-state-log-num-partitions", "3"}})
			c.create("orders", 3, 3)
			c.create("single", 3, 1) // loses a partition, for which nothing may wait
			c.create("deployed", 3, 1)
			victim, other := c.controllerAndOther()
			servers := " --bootstrap-server " + victim.kafka + "," + other.kafka
			if _, errs, code := callWith(t, "first\n", strings.Fields("topic produce orders"+servers)...); code != 0 {
				t.Fatal(errs)
			}
			topology := filepath.Join(c.dir, "topics.yaml")
			if err := os.WriteFile(topology, []byte("version: 1\nname: topics\ntopics:\n  deployed: {partitions: 6}\n  declared: {partitions: 3}\n"), 0o600); err != nil {
				t.Fatal(err)
			}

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
				"deploy " + topology + " --server http://" + other.http,
			} {
				all.Go(func() {
					if out, errs, code := callWith(t, "x\n", strings.Fields(line)...); code != 0 {
						t.Errorf("%s: exit %d: %s%s", line, code, out, errs)
					}
				})
			}
			all.Wait()
			readAsShareGroup(t, c.seeds(), "r3")
			until(t, "every new partition has a leader", func() bool {
				var info struct{ Leaderless []string }
				other.ask(&info, "cluster", "info")
				return len(info.Leaderless) == 2 // one each of single and deployed was on the victim
			})

			fault.end(victim)
			other.do("cluster", "health", "--wait", "60s")
			for _, topic := range []string{"r3", "orders"} {
				c.awaitInSync(topic, 6, 3)
			}
			c.awaitInSync("__consumer_offsets", 3, 3)
			c.awaitInSync("__transaction_state", 3, 3)
		})
	}
}

func TestLoweringTheReplicaCountIsWarnedOf(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("orders", 2, 3)
	for _, step := range [][2]string{
		{"cluster move orders/0 --to n3,n1,n2", ""},
		{"cluster move orders/0 --to n1,n3", "from 3 to 2"},
		{"scale topic orders --replicas 1 --wait 0s", "from 3 to 1"},
	} {
		_, errs, code := call(t, strings.Fields(step[0]+" --server http://"+c.nodes[1].http)...)
		if code != 0 || !strings.Contains(errs, step[1]) || strings.Contains(errs, "warning") != (step[1] != "") {
			t.Errorf("%s: exit %d, %q; want 0 and the warning %q", step[0], code, errs, step[1])
		}
	}
}

// The release wrote no owner file, so its directories are judged by their metadata.
func TestSwappedDirectoriesOfTheReleaseAreRefused(t *testing.T) {
	long(t)
	t.Parallel()
	released := asReleased(t)
	c := prepareCluster(t, clusterSettings{})
	for _, m := range c.nodes[1:] {
		m.wrap = released
	}
	c.startAll()
	c.create("orders", 3, 3)
	n1, n2 := c.nodes[1], c.nodes[2]
	n1.stop()
	n2.kill()
	n1.wrap, n2.wrap = nil, nil
	n1.data, n2.data = n2.data, n1.data
	for m, owner := range map[*member]*member{n1: n2, n2: n1} {
		want := fmt.Sprintf("belongs to node %s, not %s", owner.name(), m.name())
		if _, errs, code := call(t, m.command()...); code != 78 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %q; want 78 and %q", m.name(), code, errs, want)
		}
	}
	n1.data, n2.data = n2.data, n1.data
	n1.start()
	n2.start()
	c.awaitInSync("orders", 3, 3)
}
