package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// roaming is an agent that may run on any node of a cluster, and the log that it
// reads. All nodes are on one machine, so what it reads and writes moves with it.
type roaming struct {
	c    *cluster
	feed *feed
	out  string
}

// roam deploys the agent and waits until it delivers.
func (c *cluster) roam(part int) *roaming {
	c.t.Helper()
	r := c.deployRoaming(part, "{type: log, replicas: 3}")
	if err := os.Mkdir(r.out, 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := r.feed.lines(200); err != nil {
		c.t.Fatal(err)
	}
	r.await()
	return r
}

// deployRoaming deploys the agent with a channel. Its sink waits for its folder.
func (c *cluster) deployRoaming(part int, channel string) *roaming {
	c.t.Helper()
	r := &roaming{c: c, feed: &feed{dir: filepath.Join(c.dir, "log"), rnd: choices(c.t, part)}, out: filepath.Join(c.dir, "out")}
	if err := os.MkdirAll(r.feed.dir, 0o700); err != nil {
		c.t.Fatal(err)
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
`, filepath.Join(c.dir, "positions.json"), r.feed.dir, channel, r.out)
	file := filepath.Join(c.dir, "roaming.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	if out, errs, code := call(c.t, "deploy", "--no-wait", file, "--server", "http://"+c.nodes[1].http); code != 0 {
		c.t.Fatalf("deploy: exit code %d: %s%s", code, out, errs)
	}
	return r
}

// hosts are the nodes that run the agent right now, of those that answer.
func (r *roaming) hosts() (list []*member) {
	for _, m := range r.c.nodes[1:] {
		n := m.is()
		if n == nil {
			continue
		}
		_, body, _ := strings.Cut(n.get("/api/v1/status"), "\n")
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
func (r *roaming) host() *member {
	r.c.t.Helper()
	var at *member
	until(r.c.t, "one node runs the agent", func() bool {
		list := r.hosts()
		if len(list) > 1 {
			r.c.t.Fatalf("%s and %s run the agent", list[0].name(), list[1].name())
		}
		if len(list) == 1 {
			at = list[0]
		}
		return at != nil
	})
	return at
}

// await waits until every line that was written has come out.
func (r *roaming) await() verdict {
	r.c.t.Helper()
	var v verdict
	defer func() {
		if r.c.t.Failed() {
			r.c.t.Logf("%v", v)
		}
	}()
	untilStill(r.c.t, "every line is delivered", func() (done, moved bool) {
		before := len(v.lost)
		v = judge(r.c.t, r.feed.next, r.out)
		return len(v.lost) == 0, len(v.lost) < before
	})
	return v
}

// An agent whose channel is in the cluster goes on elsewhere when its node is
// lost, with all that the channel held.
func TestAnAgentMovesWhenItsNodeIsKilledAndLosesNothing(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	r := c.roam(2150)
	was := r.host()
	r.feed.begin()
	time.Sleep(time.Second)
	was.kill()
	from := time.Now()
	is := r.host()
	t.Logf("%s runs the agent %d ms after %s was killed", is.name(), time.Since(from).Milliseconds(), was.name())
	if is == was {
		t.Errorf("%s runs the agent, which was killed", is.name())
	}
	time.Sleep(time.Second)
	r.feed.end(t)
	if v := r.await(); len(v.wrong) > v.torn {
		t.Errorf("%v", v)
	}
	was.start()
	if back := r.host(); back != is {
		t.Errorf("%s runs the agent after %s came back, want %s", back.name(), was.name(), is.name())
	}
	c.stopAll()
}

// leaseMax is how long others wait for a node that has told them nothing.
const leaseMax = 15 * time.Second

// A node that is stopped in order says that its agents have stopped: nobody waits
// for the end of its lease.
func TestAnAgentMovesAtOnceWhenItsNodeIsStopped(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	r := c.roam(2152)
	was := r.host()
	r.feed.begin()
	was.stop()
	from := time.Now()
	is := r.host()
	if took := time.Since(from); took >= leaseMax {
		t.Errorf("%s runs the agent %v after %s was stopped: it has waited for the end of the lease", is.name(), took, was.name())
	}
	r.feed.end(t)
	if v := r.await(); len(v.wrong) > 0 {
		t.Errorf("%v", v)
	}
	c.stopAll()
}

// What a file channel holds is on one node. The node is not removed before that is
// delivered.
func TestANodeIsRemovedOnceItsAgentsHaveDeliveredWhatTheyHold(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	r := c.deployRoaming(2153, "{type: file}")
	was := r.host()
	if err := r.feed.lines(200); err != nil {
		t.Fatal(err)
	}
	until(t, "the channel holds every line", func() bool { return strings.Contains(was.is().get("/api/v1/status"), `"held":200`) })
	server := "http://" + c.nodes[1+was.number%3].http
	_, errs, code := call(t, "cluster", "remove", was.name(), "--server", server, "--wait", "3s")
	if code == 0 || !strings.Contains(errs, "agent web (200 events)") {
		t.Fatalf("remove with 200 events on the node: exit code %d: %s", code, errs)
	}
	if is := r.host(); is != was {
		t.Fatalf("%s runs the agent, whose events are on %s", is.name(), was.name())
	}
	if err := os.Mkdir(r.out, 0o700); err != nil { // now the sink can deliver
		t.Fatal(err)
	}
	if out, errs, code := call(t, "cluster", "remove", was.name(), "--server", server, "--wait", "60s"); code != 0 {
		t.Fatalf("remove: exit code %d: %s%s", code, out, errs)
	}
	if v := judge(t, r.feed.next, r.out); len(v.lost) > 0 {
		t.Errorf("when the node is removed: %v", v)
	}
	if is := r.host(); is == was {
		t.Errorf("%s runs the agent, and was removed", is.name())
	}
	c.stopAll()
}

// A node that is cut off stops such an agent before another one begins, and does
// not begin again when it is back.
func TestTwoNodesNeverRunTheSameAgentAtOnce(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{proxied: true})
	r := c.roam(2151)
	was := r.host()
	r.feed.begin()
	c.links.around(was.number, silent)
	var is *member
	until(t, "another node runs the agent", func() bool {
		is = r.host()
		return is != was
	})
	c.links.heal()
	for until := time.Now().Add(10 * time.Second); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
		if now := r.host(); now != is {
			t.Fatalf("%s runs the agent, which was on %s", now.name(), is.name())
		}
	}
	r.feed.end(t)
	if v := r.await(); len(v.wrong) > v.torn {
		t.Errorf("%v", v)
	}
	c.stopAll()
}
