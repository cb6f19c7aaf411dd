package adminserver_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// node is a Node without actors: it remembers what was asked of it.
type node struct {
	adminserver.Clustered // nothing here asks for it
	mu                    sync.Mutex
	st                    admin.Status
	refuse                error // what Deploy answers
	deploys               []*topologies.Topology
	killed                []string
	chaos                 bool
}

func (n *node) Status() admin.Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.st
}

func (n *node) Deploy(_ context.Context, t *topologies.Topology) (topologies.Plan, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.refuse != nil {
		return topologies.Plan{}, n.refuse
	}
	n.deploys = append(n.deploys, t)
	return planOf(t), nil
}

func (n *node) Plan(t *topologies.Topology) (topologies.Plan, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var old *topologies.Topology
	for _, d := range n.deploys {
		if d.Name == t.Name {
			old = d
		}
	}
	return topologies.Diff(old, t), nil
}

func (n *node) Registry() deploy.Registry { return nil }

func (n *node) Undeploy(context.Context, string) error { return nil }

func (n *node) ActorTree() admin.ActorNode {
	sink := admin.ActorNode{Name: "k1", Path: "agent/a1/sink/k1", Kind: "sink", State: agent.Backoff, Restarts: 3, Mailbox: 2, Failure: "connection refused"}
	return admin.ActorNode{Name: "n1", Kind: "node", State: agent.Running,
		Children: []admin.ActorNode{{Name: "a1", Path: "agent/a1", Kind: "agent", State: agent.Running, Children: []admin.ActorNode{sink}}}}
}

func (n *node) Traffic(context.Context) nodestats.Traffic {
	return nodestats.Traffic{
		Requests: []nodestats.RequestTimes{{API: "Produce", Count: 3, Seconds: 0.25, Within: map[float64]uint64{0.01: 2, 1: 3}}},
		Lags:     []nodestats.GroupLag{{Group: "billing", Topic: "orders", Partition: 2, Records: 7, Seconds: 1.5}, {Group: "caf\xe9", Topic: "orders"}, {Group: "\x1b[2J", Topic: "orders"}},
		Peers: []nodestats.PeerTraffic{{
			Node: "n2", Up: true, RoundTripSeconds: 0.001, Lanes: []nodestats.LaneTraffic{{Lane: "bulk", Sent: 10, Received: 20, Dropped: 1, InFlight: 5}},
		}},
		Refused:    map[string]uint64{"wrong key": 4},
		Compaction: &logcleaner.Stats{Passes: 1},
		Shares:     []share.ArchiveStats{{Group: "caf\xe9", Topic: "orders", Rejected: 2}},
	}
}

func (n *node) InspectActor(path string) (admin.ActorNode, error) {
	found, ok := n.ActorTree().Find(path)
	if !ok {
		return found, fmt.Errorf("actor %q: %w", path, admin.ErrNotFound)
	}
	return found, nil
}

func (n *node) RestartActor(path string) error { return n.KillActor(path) }

func (n *node) KillActor(path string) error {
	if !n.chaos {
		return admin.ErrNoChaos
	}
	if _, err := n.InspectActor(path); err != nil {
		return err
	}
	n.killed = append(n.killed, path)
	return nil
}

func planOf(t *topologies.Topology) topologies.Plan {
	var p topologies.Plan
	for _, a := range t.Agents {
		p.Changes = append(p.Changes, topologies.Change{Agent: a.Name, Category: kinds.Source, Name: "r1", Action: topologies.Start})
	}
	return p
}

// load takes a line "agent NAME" for an agent and faults a line "bad".
func load(d deploy.Definition) (*topologies.Topology, []topologies.Fault) {
	t := &topologies.Topology{Name: d.Name}
	var faults []topologies.Fault
	for _, f := range d.Files {
		for i, line := range strings.Split(f.Text, "\n") {
			if name, ok := strings.CutPrefix(line, "agent "); ok {
				t.Agents = append(t.Agents, topologies.Agent{Name: name})
			}
			if line == "bad" {
				faults = append(faults, topologies.Fault{Code: "SL0100", Message: "bad line", Pos: topologies.Pos{File: f.Name, Line: i + 1}})
			}
		}
	}
	return t, faults
}

var quiet = slog.New(slog.DiscardHandler)

func setup(t *testing.T, n *node) (*adminserver.Server, *deploy.Deployments) {
	t.Helper()
	d := deploy.NewDeployments(n, load,
		filepath.Join(t.TempDir(), "deployed"), quiet)
	return adminserver.NewFor(n, adminserver.Options{Deployments: d, Log: quiet}), d
}

func dial(t *testing.T, n *node) *admin.Client {
	t.Helper()
	s, _ := setup(t, n)
	web := httptest.NewServer(s.Handler())
	t.Cleanup(web.Close)
	return newClient(t, web.URL)
}

func newClient(t testing.TB, server string) *admin.Client {
	t.Helper()
	c, err := admin.NewClient(server)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func definition(name, text string) deploy.Definition {
	return deploy.Definition{Name: name, Files: []deploy.File{{Name: name + ".conf", Text: text}}}
}

// healthy is a node with one agent of each kind of part.
func healthy() *node {
	start := time.UnixMilli(1764000000000)
	part := func(name, kind string) agent.Part {
		return agent.Part{Name: name, Kind: kind, State: agent.Running, Started: start, Since: start}
	}
	return &node{st: admin.Status{Node: "n1", Version: "1", Store: admin.StoreStatus{Writable: true}, Agents: []agent.Status{{
		Name: "a1", State: agent.Running,
		Sources: []agent.SourceStatus{{Part: part("r1", "taildir"), Counts: agent.SourceCounts{EventReceived: 10, EventAccepted: 9, OpenConnections: 2},
			Dropped: map[string]int64{"i1": 1}}},
		Channels: []agent.ChannelStatus{
			{Part: part("c1", "file"), Size: 1, Capacity: 3, PutAttempt: 9, PutSuccess: 9, TakeSuccess: 8, OldestMs: 1500},
			{Part: part("c2", "memory"), Size: 0, Capacity: 0}},
		Sinks:  []agent.SinkStatus{{Part: part("k1", "file_roll"), Counts: agent.SinkCounts{EventDrainAttempt: 8, EventDrainSuccess: 8}}},
		Ledger: agent.Ledger{Received: 10, Delivered: 8, Held: 1, Dropped: 1},
	}}}}
}

func TestADefinitionIsDeployedListedAndUndeployed(t *testing.T) {
	c, ctx := dial(t, healthy()), t.Context()
	o, err := c.Deploy(ctx, definition("shop", "agent a1\nagent a2"))
	if err != nil || len(o.Plan.Changes) != 2 {
		t.Fatalf("deploy: got %+v, %v; want a plan of two agents", o, err)
	}
	all, err := c.Topologies(ctx)
	if err != nil || len(all) != 1 || all[0].Name != "shop" || len(all[0].Agents) != 2 {
		t.Fatalf("topologies: got %+v, %v; want shop with two agents", all, err)
	}
	if err := c.Undeploy(ctx, "shop"); err != nil {
		t.Fatal(err)
	}
	if err := c.Undeploy(ctx, "shop"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("undeploy again: got %v, want %v", err, admin.ErrNotFound)
	}
}

func TestABadDefinitionChangesNothingAndSaysWhy(t *testing.T) {
	n := healthy()
	c, ctx := dial(t, n), t.Context()
	if _, err := c.Deploy(ctx, definition("shop", "agent a1")); err != nil {
		t.Fatal(err)
	}
	_, err := c.Deploy(ctx, definition("shop", "agent a1\nbad"))
	var bad *deploy.ConfigError
	if !errors.As(err, &bad) || !errors.Is(err, admin.ErrBadConfig) || len(bad.Faults) != 1 || bad.Faults[0].Pos.Line != 2 {
		t.Fatalf("got %v, want a ConfigError with one fault in line 2", err)
	}
	if len(n.deploys) != 1 {
		t.Errorf("the node was asked to deploy %d times, want once", len(n.deploys))
	}
	all, _ := c.Topologies(ctx)
	if len(all) != 1 || !strings.Contains(all[0].ReloadError, "bad line") {
		t.Errorf("got %+v, want the reason beside the topology that runs on", all)
	}
	if _, err := c.Deploy(ctx, definition("shop", "agent a1")); err != nil {
		t.Fatal(err)
	}
	if all, _ := c.Topologies(ctx); all[0].ReloadError != "" {
		t.Errorf("after a good form the reason is still %q", all[0].ReloadError)
	}
}

// hurried is a node that gives up when whoever asked does.
type hurried struct{ *node }

func (h hurried) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	return planOf(t), ctx.Err()
}

func (h hurried) Undeploy(ctx context.Context, _ string) error { return ctx.Err() }

func TestAChangeGoesOnWhenItsClientHasGone(t *testing.T) {
	d := deploy.NewDeployments(hurried{healthy()}, load, "", quiet)
	api := adminserver.NewFor(healthy(), adminserver.Options{Deployments: d, Log: quiet}).Handler()
	gone, leave := context.WithCancel(t.Context())
	leave()
	for _, c := range [][2]string{
		{"deploy", `{"name": "shop", "files": [{"name": "shop.conf", "text": "agent a1"}]}`},
		{"undeploy", `{"name": "shop"}`},
	} {
		r := httptest.NewRequestWithContext(gone, "POST", "http://localhost/api/v1/"+c[0], strings.NewReader(c[1]))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			t.Errorf("%s: got %d, %s; want it done", c[0], w.Code, w.Body)
		}
	}
}

func TestWhatTheNodeRefusesIsVisibleToo(t *testing.T) {
	n := healthy()
	c, ctx := dial(t, n), t.Context()
	if _, err := c.Deploy(ctx, definition("shop", "agent a1")); err != nil {
		t.Fatal(err)
	}
	n.refuse = errors.New("port 44444 is in use")
	if _, err := c.Deploy(ctx, definition("shop", "agent a1")); err == nil || !strings.Contains(err.Error(), "port 44444") {
		t.Fatalf("got %v, want the node's reason", err)
	}
	r, err := c.Ready(ctx)
	if err != nil || !r.Ready || len(r.Reasons) != 1 || !strings.Contains(r.Reasons[0].Reason, "port 44444") {
		t.Errorf("readyz: got %+v, %v; want ready, with the refusal told", r, err)
	}
}

func TestAFencedNodeIsNotReadyAndSaysWhy(t *testing.T) {
	n := healthy()
	n.st.Fenced = "the cluster does not hear of it"
	r, err := dial(t, n).Ready(t.Context())
	if err != nil || r.Ready || len(r.Reasons) != 1 || r.Reasons[0].Reason != n.st.Fenced {
		t.Errorf("readyz: got %+v, %v; want not ready for %q", r, err, n.st.Fenced)
	}
}

func TestTwoDefinitionsCannotRunOneAgent(t *testing.T) {
	c, ctx := dial(t, healthy()), t.Context()
	if _, err := c.Deploy(ctx, definition("x", "agent a1")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Deploy(ctx, definition("y", "agent a1")); !errors.Is(err, admin.ErrBadConfig) || !strings.Contains(err.Error(), `"x"`) {
		t.Errorf("got %v, want a refusal that names x", err)
	}
}

func TestWhatWasDeployedOverTheAPIComesBackWithTheNode(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	first := deploy.NewDeployments(healthy(), load, dir, quiet)
	for _, name := range []string{"kept/../odd name", "gone"} {
		if _, _, err := first.Deploy(ctx, definition(name, "agent "+name), deploy.FromAPI); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := first.Deploy(ctx, definition("named at the start", "agent s"), deploy.FromFiles); err != nil {
		t.Fatal(err)
	}
	if err := first.Undeploy(ctx, "gone"); err != nil {
		t.Fatal(err)
	}
	second := deploy.NewDeployments(healthy(), load, dir, quiet)
	if err := second.Restore(ctx); err != nil {
		t.Fatal(err)
	}
	if all := second.List(); len(all) != 1 || all[0].Name != "kept/../odd name" {
		t.Errorf("got %+v, want only the one that was kept", all)
	}
}

// What a file named at the start says is kept nowhere else, and the folder for what is
// may never have been made.
func TestWhatWasNamedAtTheStartCanBeUndeployed(t *testing.T) {
	d := deploy.NewDeployments(healthy(), load, filepath.Join(t.TempDir(), "deployed"), quiet)
	if _, _, err := d.Deploy(t.Context(), definition("x", "agent a1"), deploy.FromFiles); err != nil {
		t.Fatal(err)
	}
	if err := d.Undeploy(t.Context(), "x"); err != nil || len(d.List()) != 0 {
		t.Errorf("got %v, and %+v still run; want neither", err, d.List())
	}
}

func TestOneDefinitionThatNoLongerRunsDoesNotKeepTheOthersFromIt(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte("{torn"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := deploy.NewDeployments(healthy(), load, dir, quiet)
	if _, _, err := d.Deploy(ctx, definition("b", "agent b"), deploy.FromAPI); err != nil {
		t.Fatal(err)
	}
	again := deploy.NewDeployments(healthy(), load, dir, quiet)
	if err := again.Restore(ctx); err == nil || !strings.Contains(err.Error(), "a.json") {
		t.Errorf("got %v, want an error that names a.json", err)
	}
	if len(again.List()) != 1 {
		t.Errorf("got %d topologies, want b", len(again.List()))
	}
}

func TestAFileIsReadAgainOnReload(t *testing.T) {
	n, ctx := healthy(), t.Context()
	_, d := setup(t, n)
	path := filepath.Join(t.TempDir(), "shop.conf")
	put := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put("agent a1")
	def, err := deploy.ReadDefinition(deploy.Definition{}, path)
	if err != nil || def.Name != "shop" {
		t.Fatalf("got %+v, %v; want the definition shop", def, err)
	}
	if _, _, err := d.Deploy(ctx, def, deploy.FromFiles); err != nil {
		t.Fatal(err)
	}
	put("agent a1\nagent a2")
	if _, err := d.Reload(ctx, "shop"); err != nil || len(d.List()[0].Agents) != 2 {
		t.Errorf("got %+v, %v; want two agents", d.List(), err)
	}
	put("bad")
	if _, err := d.Reload(ctx, "shop"); !errors.Is(err, admin.ErrBadConfig) || len(d.List()[0].Agents) != 2 {
		t.Errorf("got %+v, %v; want a refusal and the two agents still", d.List(), err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Reload(ctx, "shop"); !errors.Is(err, os.ErrNotExist) || !strings.Contains(d.List()[0].ReloadError, "shop.conf") {
		t.Errorf("got %v and %q, want both to say that the file is gone", err, d.List()[0].ReloadError)
	}
}

func TestActorsAreOnlyDisturbedWhereThatIsAllowed(t *testing.T) {
	n, ctx := healthy(), t.Context()
	c := dial(t, n)
	if err := c.KillActor(ctx, "agent/a1/sink/k1"); !errors.Is(err, admin.ErrNoChaos) {
		t.Errorf("got %v, want %v", err, admin.ErrNoChaos)
	}
	n.chaos = true
	if err := c.RestartActor(ctx, "agent/a1/sink/nobody"); !errors.Is(err, admin.ErrNotFound) {
		t.Errorf("got %v, want %v", err, admin.ErrNotFound)
	}
	if err := c.KillActor(ctx, "agent/a1/sink/k1"); err != nil || len(n.killed) != 1 {
		t.Errorf("got %v and %v killed, want k1", err, n.killed)
	}
	a, err := c.InspectActor(ctx, "agent/a1/sink/k1")
	if err != nil || a.Restarts != 3 || a.Failure != "connection refused" {
		t.Errorf("got %+v, %v; want the sink with its failure", a, err)
	}
}

func TestReadinessNamesThePartAndItsReason(t *testing.T) {
	n := healthy()
	c := dial(t, n)
	if r, err := c.Ready(t.Context()); err != nil || !r.Ready || len(r.Reasons) != 0 {
		t.Fatalf("got %+v, %v; want ready without a reason", r, err)
	}
	k := &n.st.Agents[0].Sinks[0].Part
	for _, x := range []struct {
		name   string
		change func()
		ready  bool
		part   string
		want   string
	}{
		{"a sink retries", func() { k.Reason = "connection refused" }, true, "agent/a1/sink/k1", "connection refused"},
		{"a sink waits to be restarted", func() { k.State = agent.Backoff }, false, "agent/a1/sink/k1", "connection refused"},
		{"a sink gave up", func() { k.State, k.Reason, k.Failure = agent.Failed, "", "no such class" }, false, "agent/a1/sink/k1", "no such class"},
		{"a full channel", func() { k.State, k.Failure = agent.Running, ""; n.st.Agents[0].Channels[0].Size = 3 }, true, "agent/a1/channel/c1", "full: 3 of 3 events"},
		{"an unbalanced ledger", func() { n.st.Agents[0].Channels[0].Size = 1; n.st.Agents[0].Ledger.Unaccounted = 4 }, true, "agent/a1", "4 events unaccounted for"},
		{"records that may be lost", func() {
			n.st.Agents[0].Ledger.Unaccounted = 0
			n.st.Store.PossiblyLost = []string{"log c1, offsets 5 to 9"}
		}, true, "store", "log c1, offsets 5 to 9"},
		{"a full disk", func() { n.st.Agents[0].Ledger.Unaccounted = 0; n.st.Store = admin.StoreStatus{Reason: "no space"} }, false, "store", "no space"},
		{"stopping", func() { n.st.Store.Writable = true; n.st.Draining = true }, false, "node", "stopping"},
	} {
		x.change()
		r, err := c.Ready(t.Context())
		if err != nil || r.Ready != x.ready || len(r.Reasons) != 1 || r.Reasons[0].Part != x.part || !strings.Contains(r.Reasons[0].Reason, x.want) {
			t.Errorf("%s: got %+v, %v; want ready %v and %q for %s", x.name, r, err, x.ready, x.want, x.part)
		}
	}
}

func TestReadinessListsEveryPartWithItsState(t *testing.T) {
	n := healthy()
	n.st.Agents[0].Sinks[0].State = agent.Backoff
	n.st.Store.Writable = false
	r, err := dial(t, n).Ready(t.Context())
	var got []string
	for _, p := range r.Parts {
		got = append(got, p.Part+" "+string(p.State))
	}
	want := []string{
		"node RUNNING", "store FAILED", "agent/a1 RUNNING", "agent/a1/source/r1 RUNNING",
		"agent/a1/channel/c1 RUNNING", "agent/a1/channel/c2 RUNNING", "agent/a1/sink/k1 BACKOFF",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func request(t *testing.T, s *adminserver.Server, method, path, body string, change func(*http.Request)) *http.Response {
	t.Helper()
	r := httptest.NewRequest(method, "http://127.0.0.1:8484"+path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:5000"
	r.Header.Set("Content-Type", "application/json")
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, r)
	return w.Result()
}

func TestAWebPageCannotSteerTheNode(t *testing.T) {
	s, _ := setup(t, healthy())
	body := `{"name":"shop"}`
	for _, c := range []struct {
		name   string
		change func(*http.Request)
		want   int
	}{
		{"as the client does it", nil, 404},
		{"a name that an attacker's DNS points here", func(r *http.Request) { r.Host = "evil.example:8484" }, 403},
		{"a page's form", func(r *http.Request) { r.Header.Set("Content-Type", "text/plain") }, 415},
		{"no type", func(r *http.Request) { r.Header.Del("Content-Type") }, 415},
		{"another page's script", func(r *http.Request) { r.Header.Set("Origin", "http://evil.example") }, 403},
		{"a sandboxed page's script", func(r *http.Request) { r.Header.Set("Origin", "null") }, 403},
		{"the node's own page", func(r *http.Request) { r.Header.Set("Origin", "http://127.0.0.1:8484") }, 404},
		{"an address of another network", func(r *http.Request) { r.Host = "10.0.0.5:8484" }, 403},
		{"localhost", func(r *http.Request) { r.Host = "localhost" }, 404},
		{"IPv6 loopback", func(r *http.Request) { r.Host = "[::1]:8484" }, 404},
		{"a method for preflights", func(r *http.Request) { r.Method = "OPTIONS" }, 405},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := request(t, s, "POST", "/api/v1/undeploy", body, c.change).StatusCode; got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
		})
	}
}

func TestAMalformedRequestIsRefusedWithAReason(t *testing.T) {
	s, _ := setup(t, healthy())
	for _, c := range []struct {
		name, path, body string
		want             int
	}{
		{"no JSON", "/api/v1/deploy", "a1.sources = r1", 400},
		{"a misspelt field", "/api/v1/deploy", `{"fils":[]}`, 400},
		{"two values", "/api/v1/undeploy", `{"name":"x"}{"name":"y"}`, 400},
		{"no file", "/api/v1/deploy", `{"name":"x"}`, 422},
		{"too large", "/api/v1/deploy", `{"name":"` + strings.Repeat("x", 9<<20) + `"}`, 413},
		{"an unknown path", "/api/v2/deploy", `{}`, 404},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := request(t, s, "POST", c.path, c.body, nil)
			text, _ := io.ReadAll(res.Body)
			if res.StatusCode != c.want || !strings.Contains(string(text), `"error":"`) {
				t.Errorf("got %d %s, want %d with an error", res.StatusCode, text, c.want)
			}
		})
	}
}

func TestProfilesAreForThisMachineOnly(t *testing.T) {
	s, _ := setup(t, healthy())
	if got := request(t, s, "GET", "/debug/pprof/", "", nil).StatusCode; got != 200 {
		t.Errorf("from here: got %d, want 200", got)
	}
	if got := request(t, s, "GET", "/debug/pprof/", "", func(r *http.Request) { r.RemoteAddr = "10.0.0.9:5" }).StatusCode; got != 403 {
		t.Errorf("from elsewhere: got %d, want 403", got)
	}
}

func TestAPublicAddressIsRefusedUnlessAskedFor(t *testing.T) {
	for addr, ok := range map[string]bool{
		"127.0.0.1:0": true, "localhost:0": true, "[::1]:0": true, "127.9.9.9:1": true,
		"0.0.0.0:0": false, ":8484": false, "10.0.0.5:8484": false, "example.org:80": false, "8484": false,
	} {
		if err := config.CheckBind("--http", addr, false); (err == nil) != ok {
			t.Errorf("%s: got %v, want allowed: %v", addr, err, ok)
		}
	}
	if err := config.CheckBind("--http", "0.0.0.0:0", true); err != nil {
		t.Errorf("with --insecure-public: got %v, want no error", err)
	}
}

func TestTheSocketIsItsOwnersAndAnswersTheClient(t *testing.T) {
	for _, depth := range []int{0, 12} { // the second is too long for a socket's address
		dir := filepath.Join(t.TempDir(), strings.Repeat("directory/", depth))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, admin.SocketName), nil, 0o644); err != nil {
			t.Fatal(err) // a left-over
		}
		s, _ := setup(t, healthy())
		if err := s.ListenUnix(dir); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(filepath.Join(dir, admin.SocketName))
		if err != nil || info.Mode().Perm() != 0o600 || info.Mode().Type() != os.ModeSocket {
			t.Errorf("got %v, %v; want a socket of mode 0600", info, err)
		}
		for _, name := range []string{dir, filepath.Join(dir, admin.SocketName), "unix:" + dir} {
			c := newClient(t, name)
			if st, err := c.Status(t.Context()); err != nil || st.Node != "n1" {
				t.Errorf("%s: got %+v, %v; want the status of n1", name, st, err)
			}
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		left, err := os.ReadDir(dir)
		if err != nil || len(left) != 0 {
			t.Errorf("after Close: got %v, %v; want an empty directory", left, err)
		}
	}
}

func TestAClientSaysThatNoNodeAnswers(t *testing.T) {
	for _, server := range []string{"http://127.0.0.1:1", filepath.Join(t.TempDir(), "admin.sock")} {
		c := newClient(t, server)
		if _, err := c.Status(t.Context()); !errors.Is(err, admin.ErrUnreachable) || !strings.Contains(err.Error(), server) {
			t.Errorf("%s: got %v, want %v with the place", server, err, admin.ErrUnreachable)
		}
	}
	for _, server := range []string{"", "ftp://x", "http://"} {
		if _, err := admin.NewClient(server); err == nil {
			t.Errorf("%q: want an error", server)
		}
	}
}

func TestAClientKnowsWhenTheOtherSideIsNoSluice(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	c := newClient(t, web.URL)
	if _, err := c.Status(t.Context()); err == nil || !strings.Contains(err.Error(), "not a sluice node") {
		t.Errorf("got %v, want an error that says so", err)
	}
}

func TestMetricsHaveTheirNamesAndValues(t *testing.T) {
	s, d := setup(t, healthy())
	if _, _, err := d.Deploy(t.Context(), definition("shop", "agent a1"), deploy.FromFiles); err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(request(t, s, "GET", "/metrics", "", nil).Body)
	if err != nil {
		t.Fatal(err)
	}
	on := `agent="a1",component="%s",kind="%s",node="n1"`
	for _, want := range []string{
		`sluice_source_events_received_total{` + fmt.Sprintf(on, "r1", "taildir") + `} 10`,
		`sluice_source_events_accepted_total{` + fmt.Sprintf(on, "r1", "taildir") + `} 9`,
		`sluice_events_dropped_total{` + fmt.Sprintf(on, "r1", "taildir") + `,reason="i1"} 1`,
		`sluice_channel_events{` + fmt.Sprintf(on, "c1", "file") + `} 1`,
		`sluice_channel_capacity_events{` + fmt.Sprintf(on, "c1", "file") + `} 3`,
		`sluice_channel_fill_ratio{` + fmt.Sprintf(on, "c1", "file") + `} 0.333`,
		`sluice_channel_put_total{` + fmt.Sprintf(on, "c1", "file") + `,result="success"} 9`,
		`sluice_channel_take_total{` + fmt.Sprintf(on, "c1", "file") + `,result="success"} 8`,
		`sluice_channel_oldest_event_age_seconds{` + fmt.Sprintf(on, "c1", "file") + `} 1.5`,
		`sluice_sink_events_delivered_total{` + fmt.Sprintf(on, "k1", "file_roll") + `} 8`,
		`sluice_ledger_unaccounted_events{agent="a1",component="",node="n1"} 0`,
		`sluice_actor_restarts_total{kind="sink",node="n1"} 3`,
		`sluice_actor_restarts_total{kind="goroutine",node="n1"} `,
		`sluice_actor_mailbox_depth{kind="sink",node="n1"} 2`,
		`sluice_config_reload_success{node="n1",topology="shop"} 1`,
		`sluice_sink_events_failed_total{` + fmt.Sprintf(on, "k1", "file_roll") + `,reason="delivery"} `,
		`sluice_dead_letters_total{` + fmt.Sprintf(on, "k1", "file_roll") + `,reason="undeliverable"} `,
		`sluice_events_dropped_total{` + fmt.Sprintf(on, "r1", "taildir") + `,reason="selector"} 0`,
		`sluice_actor_processing_seconds_count{kind="sink",node="n1"} `,
		`sluice_badger_size_bytes{node="n1",part="table"} `,
		`sluice_kafka_request_duration_seconds_bucket{api="Produce",node="n1",le="0.01"} 2`,
		`sluice_kafka_request_duration_seconds_count{api="Produce",node="n1"} 3`,
		`sluice_group_lag_records{group="billing",node="n1",partition="2",topic="orders"} 7`,
		`sluice_group_lag_seconds{group="billing",node="n1",partition="2",topic="orders"} 1.5`,
		`sluice_group_lag_records{group="\"caf\\xe9\"",node="n1",partition="0",topic="orders"} 0`,
		`sluice_group_lag_records{group="\"\\x1b[2J\"",node="n1",partition="0",topic="orders"} 0`,
		`sluice_peer_up{node="n1",peer="n2"} 1`,
		`sluice_nats_route_rtt_seconds{node="n1",peer="n2"} 0.001`,
		`sluice_peer_dropped_total{lane="bulk",node="n1",peer="n2"} 1`,
		`sluice_peer_refused_total{node="n1",reason="wrong key"} 4`,
		`sluice_build_info{`,
		`sluice_ready{node="n1"} 1`,
		`go_goroutines `,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
	if strings.Contains(string(text), `sluice_channel_fill_ratio{`+fmt.Sprintf(on, "c2", "memory")) {
		t.Error("a channel without a bound has a fill ratio")
	}
}

// drainable records the drains that reach the cluster.
type drainable struct {
	*node
	drains []admin.DrainNode
}

func (n *drainable) Drain(_ context.Context, d admin.DrainNode) error {
	n.drains = append(n.drains, d)
	return nil
}

// A caller that takes a refusal for success goes on to delete the only copy of events.
func TestARefusedRemovalIsAnErrorForEveryCaller(t *testing.T) {
	for holds, status := range map[string]admin.Status{
		"the dead letters of a1/k1": {Node: "n1", DeadLetterQueues: []admin.DeadLetterQueue{{Name: "a1/k1", Letters: 2}}},
		"3 events of a2":            {Node: "n1", Stranded: []string{"3 events of a2"}},
	} {
		for _, userAgent := range []string{"", "Go-http-client/1.1", "Go-http-client/2.0", "curl/8.14.1", "sluice"} {
			n := &drainable{node: &node{st: status}}
			s := adminserver.NewFor(n, adminserver.Options{Deployments: deploy.NewDeployments(n, load, "", quiet), Log: quiet})
			remove := func(body string) *httptest.ResponseRecorder {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://localhost/api/v1/cluster/drain", strings.NewReader(body))
				r.Header.Set("Content-Type", "application/json")
				r.Header.Set("User-Agent", userAgent)
				s.Handler().ServeHTTP(w, r)
				return w
			}
			got := remove(`{"node":"n1","remove":true}`)
			if got.Code != http.StatusUnprocessableEntity || !strings.Contains(got.Body.String(), "the only copy of "+holds) || len(n.drains) > 0 {
				t.Errorf("%q removes a node with %s: got %d %s and the drains %v, want a refusal that names them", userAgent, holds, got.Code, got.Body, n.drains)
			}
			got = remove(`{"node":"n1","remove":true,"abandon":true}`)
			if got.Code != http.StatusOK || len(n.drains) != 1 {
				t.Errorf("%q abandons %s: got %d %s and the drains %v, want one drain", userAgent, holds, got.Code, got.Body, n.drains)
			}
			if err := s.Close(t.Context()); err != nil {
				t.Error(err)
			}
		}
	}
}
