package kafka

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	streamsGroupsTool = "streams.StreamsGroupCommand" // kafka-streams-groups.sh
	wordPartitions    = 3
)

// wordCount runs Words.java, feeds it and checks its counts.
type wordCount struct {
	*harness.Java
	cluster       *harness.Cluster
	client        *kgo.Client
	sent, counted map[string]int
}

// The application begins on the classic protocol and moves to a streams group. Then instances
// and nodes are killed while it counts.
func TestAStreamsGroupCountsExactlyOnceUnderKills(t *testing.T) {
	tier.Full(t)
	w := newWordCount(t, 3)
	classic := w.startInstance(0, "classic")
	w.during(func() {})
	harness.Must(t, classic.Process.Kill())
	w.awaitEmpty()

	w.cluster.Nodes[1].Do("kafka-configs", "--bootstrap-server", w.Addr, "--alter", "--entity-type", "groups", "--entity-name", "words",
		"--add-config", "streams.num.standby.replicas=1,streams.session.timeout.ms=10000,streams.heartbeat.interval.ms=1000")
	instances := []*exec.Cmd{w.startInstance(0, "streams"), w.startInstance(1, "streams")}
	w.during(func() { w.awaitStable(2) })
	for round := range 3 {
		w.during(func() {
			node := w.cluster.Nodes[w.cluster.Admin().FindGroupCoordinators(t.Context(), "words")["words"].NodeID]
			if round == 1 {
				node = w.cluster.Leader("words-words-changelog", 0)
			}
			harness.Must(t, instances[0].Process.Kill())
			node.Kill()
			w.awaitStable(1)
			node.Start()
			instances = append(instances[1:], w.startInstance(2*round, "streams")) // the first with its old state
			w.awaitStable(2)
		})
	}
	w.checkToolsShowTheGroup()
	for _, instance := range instances {
		harness.Must(t, instance.Process.Kill())
	}
	w.awaitEmpty()
	w.checkResetAndDeletion()
}

// The application is never restarted, and must go on counting while a node is down.
func TestStreamsCountsExactlyOnceWhileEachNodeIsKilled(t *testing.T) {
	tier.Full(t)
	for _, replicas := range []int{3, 2} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) { countWhileEachNodeIsKilled(t, replicas) })
	}
}

func countWhileEachNodeIsKilled(t *testing.T, replicas int) {
	w := newWordCount(t, int16(replicas))
	config := w.Properties("words.properties", map[string]string{"bootstrap.servers": w.Addr, "replication.factor": fmt.Sprint(replicas)})
	w.App("tools", javaSource("Words.java"), config, filepath.Join(w.Dir, "state"))
	awaitInSync := func() {
		for _, topic := range []string{"lines", "words-words-repartition", "words-words-changelog", "counts"} {
			w.cluster.AwaitInSync(topic, wordPartitions, replicas)
		}
	}
	w.during(func() {})
	w.during(awaitInSync)
	for _, node := range w.cluster.Others() {
		w.during(func() {
			time.Sleep(time.Second) // so that the kill meets open transactions
			node.Kill()
		})
		w.during(func() {}) // lines that are written after the kill
		w.during(func() {
			node.Start()
			awaitInSync()
		})
	}
}

func newWordCount(t *testing.T, replicas int16) *wordCount {
	jars := peers.Home(t, "kafka-streams")
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("lines", wordPartitions, replicas)
	c.Create("counts", wordPartitions, replicas)
	j := &harness.Java{T: t, Jars: jars, Served: harness.Served{Addr: strings.Join(c.Seeds(), ","), Dir: c.Dir}}
	return &wordCount{j, c, client(j, j.Addr, kgo.DefaultProduceTopic("lines"), kgo.ConsumeTopics("counts")), map[string]int{}, map[string]int{}}
}

func (w *wordCount) startInstance(n int, protocol string) *exec.Cmd {
	return w.App("tools", javaSource("Words.java"), w.Addr, filepath.Join(w.Dir, fmt.Sprint("state", n)), protocol, harness.FreeAddr(w.T))
}

// during feeds lines while fn runs, and then wants exactly their counts.
func (w *wordCount) during(fn func()) {
	w.feedDuring(fn)
	read(w.Java, w.client, "all words are counted", func(r *kgo.Record) {
		word := string(r.Key)
		n, err := strconv.Atoi(string(r.Value))
		if err != nil || n <= w.counted[word] || n > w.sent[word] {
			w.T.Fatalf("%s was sent %d times, and its count goes from %d to %s", word, w.sent[word], w.counted[word], r.Value)
		}
		w.counted[word] = n
	}, func() bool { return maps.Equal(w.counted, w.sent) })
	w.T.Logf("%d lines are counted", w.counted["the"])
}

func (w *wordCount) feedDuring(fn func()) {
	stop := make(chan struct{})
	defer func() { stop <- struct{}{} }()
	go func() {
		for {
			w.feed()
			select {
			case <-stop:
				return
			case <-time.After(250 * time.Millisecond):
			}
		}
	}()
	fn()
}

func (w *wordCount) feed() {
	for i := range 20 {
		word := fmt.Sprint(i)
		w.sent["the"]++
		w.sent[word]++
		w.client.Produce(w.T.Context(), kgo.KeyStringRecord(word, "the "+word), func(_ *kgo.Record, err error) {
			if err != nil && w.T.Context().Err() == nil {
				w.T.Error(err)
			}
		})
	}
}

// awaitStable wants every task active, and with two instances a standby for each counting task.
func (w *wordCount) awaitStable(instances int) {
	want, last := fmt.Sprint("Stable ", 2*instances, 2*wordPartitions, (instances-1)*wordPartitions), ""
	harness.UntilStill(w.T, "the group's state, threads, active and standby tasks are "+want, func() (done, moved bool) {
		time.Sleep(500 * time.Millisecond)
		req := &kmsg.StreamsGroupDescribeRequest{Groups: []string{"words"}}
		resp, err := harness.AskCoordinator[*kmsg.StreamsGroupDescribeResponse](w.T.Context(), w.cluster.Client(), "words", req)
		if err != nil {
			return false, false
		}
		g, active, standby := resp.Groups[0], 0, 0
		for _, m := range g.Members {
			active += countTasks(m.Assignment.ActiveTasks)
			standby += countTasks(m.Assignment.StandbyTasks)
		}
		got := fmt.Sprint(g.State+" ", len(g.Members), active, standby)
		moved = got != last
		if moved {
			w.T.Log(got)
		}
		last = got
		return got == want, moved
	})
}

func countTasks(list []kmsg.TaskIDs) (n int) {
	for _, ids := range list {
		n += len(ids.Partitions)
	}
	return n
}

func (w *wordCount) awaitEmpty() {
	harness.Until(w.T, "the group is empty", func() bool {
		time.Sleep(500 * time.Millisecond)
		listed, _ := w.cluster.Admin().ListGroups(w.T.Context())
		return listed["words"].State == "Empty"
	})
}

func (w *wordCount) checkToolsShowTheGroup() {
	w.Has("list", w.Tool(streamsGroupsTool, "--list", "--state"), "words Stable")
	w.Has("members", w.Tool(streamsGroupsTool, "--describe", "--group", "words", "--members"), "ACTIVE:", "STANDBY:")
	w.Has("offsets", w.Tool(streamsGroupsTool, "--describe", "--group", "words"), "words lines 2 0")
	node := w.cluster.Nodes[1]
	w.Has("sluice's list", node.Do("group", "list"), "words Stable streams")
	w.Has("sluice's description", node.Do("group", "describe", "words"), "words-words-repartition 2", "/127.0.0.1")
	resp, err := http.Get("http://" + node.HTTP + "/api/v1/group?name=words")
	harness.Must(w.T, err)
	defer func() { _ = resp.Body.Close() }()
	page, err := io.ReadAll(resp.Body)
	harness.Must(w.T, err)
	w.Has("the console's API", string(page), `"streams"`, "StreamThread-2")
	harness.Until(w.T, "the metrics have the group's lag", func() bool {
		return slices.ContainsFunc(w.cluster.Others(), func(m *harness.Member) bool { return len(m.Metrics(`group="words"`)) > 0 })
	})
}

// checkResetAndDeletion also has the broker create the internal topics.
func (w *wordCount) checkResetAndDeletion() {
	w.Has("reset", w.Tool(streamsGroupsTool, "--reset-offsets", "--group", "words", "--input-topic", "lines", "--to-earliest",
		"--delete-all-internal-topics", "--execute"), "words lines 2 0")
	clear(w.counted)
	instance := w.startInstance(9, "streams")
	w.during(func() { w.awaitStable(1) })
	harness.Must(w.T, instance.Process.Kill())
	w.awaitEmpty()
	w.Has("delete offsets", w.Tool(streamsGroupsTool, "--delete-offsets", "--group", "words", "--input-topic", "lines"), "lines 2 Successful")
	w.Has("delete", w.Tool(streamsGroupsTool, "--delete", "--group", "words"), "was successful")
}
