package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// roaming is an agent that may run on any node of a cluster, and the log that it
// reads. All nodes are on one machine, so what it reads and writes moves with it.
type roaming struct {
	c    *harness.Cluster
	feed *harness.Feed
	out  string
}

// roam deploys the agent and waits until it delivers.
func roam(c *harness.Cluster, part int) *roaming {
	c.T.Helper()
	r := deployRoaming(c, part, "{type: log, replicas: 3}")
	if err := os.Mkdir(r.out, 0o700); err != nil {
		c.T.Fatal(err)
	}
	if err := r.feed.Lines(200); err != nil {
		c.T.Fatal(err)
	}
	r.await()
	return r
}

// deployRoaming deploys the agent with a channel. Its sink waits for its folder.
func deployRoaming(c *harness.Cluster, part int, channel string) *roaming {
	c.T.Helper()
	r := &roaming{c: c, feed: &harness.Feed{Dir: filepath.Join(c.Dir, "log"), Rnd: harness.Choices(c.T, part)}, out: filepath.Join(c.Dir, "out")}
	if err := os.MkdirAll(r.feed.Dir, 0o700); err != nil {
		c.T.Fatal(err)
	}
	text := fmt.Sprintf(`version: 1
name: roaming
agents:
  web:
    placement: any
    sources:
      log:
        type: taildir
        channels: [events]
        positionFile: %s
        filegroups: {app: %s/app.log}
    channels:
      events: %s
    sinks:
      files: {type: file_roll, channel: events, sink.directory: %s}
`, filepath.Join(c.Dir, "positions.json"), r.feed.Dir, channel, r.out)
	file := filepath.Join(c.Dir, "roaming.yaml")
	harness.WriteFile(c.T, file, text)
	harness.ExpectExit(c.T, 0, "", "deploy", "--no-wait", file, "--server", "http://"+c.Nodes[1].HTTP)
	return r
}

// hosts are the nodes that run the agent right now, of those that answer.
func (r *roaming) hosts() (list []*harness.Member) {
	for _, m := range r.c.Nodes[1:] {
		n := m.Is()
		if n == nil {
			continue
		}
		_, body, _ := strings.Cut(n.Get("/api/v1/status"), "\n")
		var is struct {
			Agents []struct {
				Name string `json:"name"`
			} `json:"agents"`
		}
		if json.Unmarshal([]byte(body), &is) != nil {
			continue
		}
		for _, a := range is.Agents {
			if a.Name == "web" {
				list = append(list, m)
			}
		}
	}
	return list
}

// host is the one node that runs the agent.
func (r *roaming) host() *harness.Member {
	r.c.T.Helper()
	var at *harness.Member
	harness.Until(r.c.T, "one node runs the agent", func() bool {
		list := r.hosts()
		if len(list) > 1 {
			r.c.T.Fatalf("%s and %s run the agent", list[0].Name(), list[1].Name())
		}
		if len(list) == 1 {
			at = list[0]
		}
		return at != nil
	})
	return at
}

// await waits until every line that was written has come out.
func (r *roaming) await() harness.Verdict {
	r.c.T.Helper()
	var v harness.Verdict
	defer func() {
		if r.c.T.Failed() {
			r.c.T.Logf("%v", v)
		}
	}()
	harness.UntilStill(r.c.T, "every line is delivered", func() (done, moved bool) {
		before := len(v.Lost)
		v = harness.CheckOutput(r.c.T, r.feed.Next, r.out)
		return len(v.Lost) == 0, len(v.Lost) < before
	})
	return v
}

// An agent whose channel is in the cluster goes on elsewhere when its node is
// lost, with all that the channel held.
func TestAnAgentMovesWhenItsNodeIsKilledAndLosesNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	r := roam(c, 2150)
	was := r.host()
	r.feed.Begin()
	time.Sleep(time.Second)
	was.Kill()
	from := time.Now()
	is := r.host()
	t.Logf("%s runs the agent %d ms after %s was killed", is.Name(), time.Since(from).Milliseconds(), was.Name())
	if is == was {
		t.Errorf("%s runs the agent, which was killed", is.Name())
	}
	time.Sleep(time.Second)
	r.feed.End(t)
	if v := r.await(); len(v.Wrong) > v.Torn {
		t.Errorf("%v", v)
	}
	was.Start()
	if back := r.host(); back != is {
		t.Errorf("%s runs the agent after %s came back, want %s", back.Name(), was.Name(), is.Name())
	}
	c.StopAll()
}

// leaseMax is how long others wait for a node that has told them nothing.
const leaseMax = 15 * time.Second

// A node that is stopped in order says that its agents have stopped: nobody waits
// for the end of its lease.
func TestAnAgentMovesAtOnceWhenItsNodeIsStopped(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	r := roam(c, 2152)
	was := r.host()
	r.feed.Begin()
	was.Stop()
	from := time.Now()
	is := r.host()
	if took := time.Since(from); took >= leaseMax {
		t.Errorf("%s runs the agent %v after %s was stopped: it has waited for the end of the lease", is.Name(), took, was.Name())
	}
	r.feed.End(t)
	if v := r.await(); len(v.Wrong) > 0 {
		t.Errorf("%v", v)
	}
	c.StopAll()
}

func TestAPauseAndADrainOutliveTheirNodesProcess(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	r := roam(c, 2153)
	order := func(verb string) {
		resp, err := http.Post("http://"+r.host().HTTP+"/api/v1/component/"+verb, "application/json", strings.NewReader(`{"path":"agent/web/sink/files"}`))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", verb, resp.Status)
		}
	}
	order("pause")
	was := r.host()
	was.Do("cluster", "drain", was.Name())
	was.Stop()
	was.Start()
	if is := standings(was)[was.Number]; is.State != "draining" {
		t.Errorf("the drained node after a restart: %+v", is)
	}
	if status := r.host().Is().Get("/api/v1/status"); !strings.Contains(status, "paused by") {
		t.Errorf("the sink is not paused on the agent's next node: %s", status)
	}
	order("resume")
	r.host().Stop()
	if err := r.feed.Lines(10); err != nil {
		t.Fatal(err)
	}
	r.await()
	c.StopAll()
}

// What a file channel holds is on one node. The node is not removed before that is
// delivered.
func TestANodeIsRemovedOnceItsAgentsHaveDeliveredWhatTheyHold(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	r := deployRoaming(c, 2153, "{type: file}")
	was := r.host()
	if err := r.feed.Lines(200); err != nil {
		t.Fatal(err)
	}
	harness.Until(t, "the channel holds every line", func() bool { return strings.Contains(was.Is().Get("/api/v1/status"), `"held":200`) })
	server := "http://" + c.Nodes[1+was.Number%3].HTTP
	_, errs, code := harness.Call(t, "cluster", "remove", was.Name(), "--server", server, "--wait", "3s")
	if code == 0 || !strings.Contains(errs, "agent web (200 events)") {
		t.Fatalf("remove with 200 events on the node: exit code %d: %s", code, errs)
	}
	if is := r.host(); is != was {
		t.Fatalf("%s runs the agent, whose events are on %s", is.Name(), was.Name())
	}
	if err := os.Mkdir(r.out, 0o700); err != nil { // now the sink can deliver
		t.Fatal(err)
	}
	harness.ExpectExit(t, 0, "", "cluster", "remove", was.Name(), "--server", server, "--wait", "60s")
	if v := harness.CheckOutput(t, r.feed.Next, r.out); len(v.Lost) > 0 {
		t.Errorf("when the node is removed: %v", v)
	}
	if is := r.host(); is == was {
		t.Errorf("%s runs the agent, and was removed", is.Name())
	}
	c.StopAll()
}

func TestARemovalFailsWhileTheNodeHasDeadLetters(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	file := filepath.Join(t.TempDir(), "stuck.conf")
	const conf = `a.sources = r
a.channels = c
a.sources.r.type = org.apache.flume.source.StressSource
a.sources.r.maxTotalEvents = 20
a.sources.r.channels = c
a.channels.c.type = memory
`
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Nodes[1].Do("deploy", file, "--no-wait")
	was := c.Nodes[1]
	harness.Until(t, "a node holds the events", func() bool {
		was = c.Nodes[1+was.Number%3]
		return strings.Contains(was.Is().Get("/api/v1/status"), `"held":20`)
	})
	other := c.Nodes[1+was.Number%3]
	remove := func(wantCode int, want string, flags ...string) {
		t.Helper()
		_, errs, code := harness.Call(t, append([]string{"cluster", "remove", was.Name(), "--server", "http://" + other.HTTP, "--wait", "60s"}, flags...)...)
		if code != wantCode || !strings.Contains(errs, want) {
			t.Fatalf("remove %v: exit code %d: %s\nwant %d: %s", flags, code, errs, wantCode, want)
		}
	}
	for range 2 { // a script may retry
		remove(1, "is removed, but has the only copy of 20 dead letters")
	}
	was.Stop()
	was.Start()
	other.Do("cluster", "add", was.Name())
	remove(1, "it has the only copy of 20 dead letters; redrive")
	remove(0, "leaving 20 dead letters", "--abandon")
	other.Do("undeploy", "stuck")
	c.StopAll()
}

func TestARemovalFailsWhileTheNodeHasEventsOfAnUndeployedAgent(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	was, other := c.Nodes[3], c.Nodes[1]
	deploy := func(conf string) {
		file := filepath.Join(t.TempDir(), "stuck.yaml")
		harness.WriteFile(t, file, "version: 1\nagents:\n  a:\n    placement: node="+was.Name()+"\n    channels: {c: {type: file}}\n    "+conf+"\n")
		other.Do("deploy", file, "--no-wait")
	}
	await := func(text string) {
		harness.Until(t, "the node's status has "+text, func() bool { return strings.Contains(was.Is().Get("/api/v1/status"), text) })
	}
	deploy("sources: {r: {type: org.apache.flume.source.StressSource, maxTotalEvents: 20, channels: [c]}}")
	await(`"held":20`)
	other.Do("undeploy", "stuck")
	was.Stop()
	was.Start()
	const want = "20 events in a/c"
	await(want)
	remove := []string{"cluster", "remove", was.Name(), "--server", "http://" + other.HTTP, "--wait", "60s"}
	if _, errs, code := harness.Call(t, remove...); code != 1 || !strings.Contains(errs, want) {
		t.Fatalf("remove: exit code %d: %s\nwant 1: %s", code, errs, want)
	}
	deploy(`sinks: {k: {type: "null", channel: c}}`)
	await(`"delivered":20`)
	other.Do("undeploy", "stuck")
	harness.ExpectExit(t, 0, "", remove...)
	c.StopAll()
}

// A node that is cut off stops such an agent before another one begins, and does
// not begin again when it is back.
func TestTwoNodesNeverRunTheSameAgentAtOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
	r := roam(c, 2151)
	was := r.host()
	r.feed.Begin()
	c.Links.Around(was.Number, harness.Silent)
	var is *harness.Member
	harness.Until(t, "another node runs the agent", func() bool {
		is = r.host()
		return is != was
	})
	c.Links.Heal()
	for until := time.Now().Add(10 * time.Second); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
		if now := r.host(); now != is {
			t.Fatalf("%s runs the agent, which was on %s", now.Name(), is.Name())
		}
	}
	r.feed.End(t)
	if v := r.await(); len(v.Wrong) > v.Torn {
		t.Errorf("%v", v)
	}
	c.StopAll()
}
