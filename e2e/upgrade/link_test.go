package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestLinksWaitForAllNodesAndThenKeepTheReleaseOut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		if from.Number >= harness.ThirdRelease {
			linksWorkInAMixedCluster(t, from)
			return
		}
		// Three nodes would enable third voters, which raises the format without a link.
		source, c := harness.NewKafkaNode(t), harness.PrepareCluster(t, harness.ClusterSettings{Nodes: 2})
		source.CreateTopic("orders", 1)
		last, before, after := c.Nodes[2], "1", "3"
		var keys []string
		if last.Wrap = from.Wrap(t); !from.First {
			harness.NewKeyFile(t, last.Data+".keys")
			keys, before, after = []string{"--encryption-key-file", last.Data + ".keys"}, "2", "4"
			last.Args = append(last.Args, keys...)
		}
		c.StartAll()
		create := []string{"link", "create", "old", "--from", source.Addr, "--server", c.Nodes[1].Data}
		harness.ExpectExit(t, 1, "node n2 runs an older version", create...)

		last.Stop()
		last.Wrap = nil
		last.Start()
		c.Nodes[1].Do("cluster", "health", "--all", "--wait", "60s")
		if !hasFormat(last, before) {
			t.Errorf("the upgrade alone has changed format %s", before)
		}
		harness.ExpectExit(t, 0, "was created", create...)
		harness.Until(t, "the store has format "+after, func() bool { return hasFormat(last, after) })
		refused := [][]string{last.Command()}
		if backup := last.Data + ".backup"; !from.First {
			harness.ExpectExit(t, 0, "", append([]string{"backup", last.Data, backup}, keys...)...)
			refused = append(refused, append([]string{"restore", backup, last.Data + ".restored"}, keys...))
		}
		last.Stop()
		for _, args := range refused {
			want := "format " + after
			if args[0] == "restore" {
				want = "a newer version of sluice wrote it"
			}
			if out, err := harness.Command(from.Wrap(t), args...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
				t.Errorf("%s of the release: got %v and\n%s\nwant a refusal with %q", args[0], err, out, want)
			}
		}
		last.Start()
	})
}

func hasFormat(m *harness.Member, number string) bool {
	text, _ := os.ReadFile(filepath.Join(m.Data, "format"))
	return strings.HasPrefix(string(text), "sluice store "+number)
}

// linksWorkInAMixedCluster is for a release that has links, and so is neither waited for nor kept out.
func linksWorkInAMixedCluster(t *testing.T, from harness.Release) {
	source := harness.Standalone(t)
	source.Start()
	source.C.Create("orders", 3, 1)
	harness.ProduceTo(t, source.C.NewClient(), "orders", 3, "copied")

	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	c.Nodes[3].Wrap = from.Wrap(t)
	c.StartAll()
	c.Nodes[1].Do("link", "create", "old", "--from", source.Kafka)
	harness.MustDeliver(t, c.ReadCommitted("orders", 3, "copied"), []string{"copied", "copied", "copied"})
	c.Nodes[3].Stop()
	c.Nodes[3].Start()
	c.Nodes[3].Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
}

func TestAPromotedTopicRefusesOnlyTheProducerIDsOfAnEarlierRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		source, n := harness.NewKafkaNode(t), harness.Standalone(t)
		source.CreateTopic("orders", 1)
		n.Wrap = from.Wrap(t)
		n.Start()
		n.C.Create("own", 1, 1)
		running := n.C.NewClient()
		harness.ProduceTo(t, running, "own", 1, "before")
		n.Stop()
		n.Wrap = nil
		n.Start()
		n.Do("link", "create", "old", "--from", source.Addr)
		n.Do("link", "promote", "old")

		harness.ProduceTo(t, running, "own", 1, "after")
		var want error
		if from.Number < harness.FifthRelease { // Kafka gives out their ids too
			want = kerr.PolicyViolation
		}
		if err := running.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("a producer with an id of the release: got %v, want %v", err, want)
		}
		harness.ProduceTo(t, n.C.NewClient(), "orders", 1, "restarted")
	})
}
