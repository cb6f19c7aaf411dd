package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

// fakeServers are the servers a:1, b:1 and so on of a list, on in-memory connections.
type fakeServers struct {
	client *Client

	mu       sync.Mutex
	states   map[string]string
	requests []string // as "a POST /path", without probes and pings
	probes   []string // the servers
	warnings []string
	// onRequest, if set, runs before a request is answered.
	onRequest func(server string)
}

func withServers(t *testing.T, states string, test func(*testing.T, *fakeServers)) {
	t.Run(states, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeServers{states: map[string]string{}}
			var list []string
			for i, state := range strings.Split(states, ",") {
				name := string(rune('a' + i))
				f.states[name], list = state, append(list, name+":1")
			}
			var err error
			if f.client, err = NewListClient(strings.Join(list, ","), func(line string) { f.warnings = append(f.warnings, line) }); err != nil {
				t.Fatal(err)
			}
			l := pipeListener{make(chan net.Conn), t.Context()}
			server := &http.Server{Handler: f}
			go func() { _ = server.Serve(l) }() // ends with the test
			t.Cleanup(func() { _ = server.Close() })
			transport := &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
				switch f.state(address[:1]) {
				case "refuses":
					return nil, errors.New("connection refused")
				case "drops":
					<-t.Context().Done()
					return nil, t.Context().Err()
				}
				near, far := net.Pipe()
				select {
				case l.conns <- far:
					return near, nil
				case <-t.Context().Done():
					return nil, t.Context().Err()
				}
			}}
			for _, m := range f.client.list.members {
				m.http.Transport = transport
			}
			test(t, f)
		})
	})
}

type pipeListener struct {
	conns chan net.Conn
	ctx   context.Context
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}
func (pipeListener) Close() error   { return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (f *fakeServers) state(server string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.states[server]
}

func (f *fakeServers) set(server, state string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.states[server] = state
}

func (f *fakeServers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.Host[:1]
	isProbe := r.URL.RequestURI() == "/api/v1/cluster"
	isRequest := !isProbe && r.URL.Path != "/livez"
	_, _ = io.Copy(io.Discard, r.Body) // until then the server does not notice a client that leaves
	f.mu.Lock()
	if isProbe {
		f.probes = append(f.probes, name)
	} else if isRequest {
		f.requests = append(f.requests, fmt.Sprint(name, " ", r.Method, " ", r.URL.RequestURI()))
	}
	f.mu.Unlock()
	if isRequest && f.onRequest != nil {
		f.onRequest(name)
	}
	status, err := ClusterStatus{ID: "ours", Asked: name, Epoch: 5}, error(nil)
	switch f.state(name) {
	case "frozen":
		<-r.Context().Done()
		return
	case "refuses":
		panic(http.ErrAbortHandler)
	case "proxy":
		w.WriteHeader(http.StatusBadGateway)
		return
	case "starting":
		err = ErrStarting
	case "401":
		err = ErrUnauthenticated
	case "403":
		if isProbe {
			err = ErrForbidden
		}
	case "422":
		if isRequest {
			err = ErrBadConfig
		}
	case "stopping":
		status.Stopping = true
	case "cut off":
		status.NoLease = true
	case "removed":
		status.Nodes = []ClusterNode{{Name: name, State: "gone"}}
	case "behind":
		status.Epoch--
	case "foreign":
		status.ID = "theirs"
	case "stops after the probe":
		f.set(name, "refuses")
	}
	conclude(w, status, err)
}

// conclude answers as a node does.
func conclude(w http.ResponseWriter, v any, err error) {
	if err != nil {
		w.WriteHeader(HTTPStatus(err))
		v = NewProblem(err)
	}
	_ = json.NewEncoder(w).Encode(v) // the client may have gone
}

func (f *fakeServers) want(t *testing.T, requests ...string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.requests, requests) {
		t.Errorf("the servers got %q, want %q", f.requests, requests)
	}
}

const (
	aRead   = " GET /api/v1/cluster?confirm"
	aChange = " POST /api/v1/undeploy"
)

func TestAListSkipsAServerThatCannotServe(t *testing.T) {
	for state, cause := range map[string]string{
		"refuses": "refused", "drops": "does not answer", "frozen": "does not answer", "proxy": "502", "starting": "starting",
		"stopping": "stopping", "cut off": "controller", "removed": "removed", "stops after the probe": "refused",
	} {
		withServers(t, state+",up,up", func(t *testing.T, f *fakeServers) {
			began := time.Now()
			if err := f.client.Undeploy(t.Context(), "x"); err != nil || time.Since(began) > headStartMax {
				t.Errorf("got %v after %s", err, time.Since(began))
			}
			if _, err := f.client.On("n3").ConfirmedCluster(t.Context()); err != nil {
				t.Error(err)
			}
			f.want(t, "b"+aChange, "b GET /api/v1/cluster?confirm=&node=n3")
			if len(f.warnings) != 1 || !strings.HasPrefix(f.warnings[0], "skipping a:1") || !strings.Contains(f.warnings[0], cause) {
				t.Errorf("warned %q, want once of a:1 and %q", f.warnings, cause)
			}
		})
	}
}

func TestAReadGoesOnWhenItsServerFailsAndAChangeDoesNot(t *testing.T) {
	for _, state := range []string{"refuses", "frozen", "proxy", "starting"} {
		fail := func(f *fakeServers) { f.onRequest = func(string) { f.set("a", state) } }
		withServers(t, "up,up", func(t *testing.T, f *fakeServers) {
			fail(f)
			began := time.Now()
			if s, err := f.client.ConfirmedCluster(t.Context()); s.Asked != "b" || time.Since(began) > pingEvery+readSilenceMax {
				t.Errorf("%s: %q answered after %s: %v", state, s.Asked, time.Since(began), err)
			}
		})
		withServers(t, "up,up", func(t *testing.T, f *fakeServers) {
			fail(f)
			err := f.client.Undeploy(t.Context(), "x")
			if err == nil || state != "starting" && (!errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "may have taken effect")) {
				t.Errorf("%s: got %v", state, err)
			}
			f.want(t, "a"+aChange)
		})
	}
}

func TestASlowRequestStaysWithAServerThatLives(t *testing.T) {
	withServers(t, "up,up", func(t *testing.T, f *fakeServers) {
		f.onRequest = func(string) { backoff.Sleep(t.Context(), 3*changeSilenceMax) }
		_, err := f.client.ConfirmedCluster(t.Context())
		if err = errors.Join(err, f.client.Undeploy(t.Context(), "x")); err != nil {
			t.Error(err)
		}
		f.want(t, "a"+aRead, "a"+aChange)
	})
}

func TestAWaitLeavesAServerThatIsCutOffForOneThatKnowsAsMuch(t *testing.T) {
	withServers(t, "up,foreign,behind,up", func(t *testing.T, f *fakeServers) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*choiceLasts)
		defer cancel()
		var asked []string
		err := f.client.AwaitCluster(ctx, func(s ClusterStatus) bool {
			f.set("a", "cut off")
			asked = append(asked, s.Asked)
			return s.Asked != "a"
		})
		if asked = slices.Compact(asked); err != nil || !slices.Equal(asked, []string{"a", "d"}) {
			t.Errorf("asked %q: %v", asked, err)
		}
	})
}

func TestARefusalIsAnAnswer(t *testing.T) {
	for state, want := range map[string]error{"401": ErrUnauthenticated, "403": nil, "422": ErrBadConfig} {
		withServers(t, state+",up", func(t *testing.T, f *fakeServers) {
			for range 2 {
				if _, err := f.client.ConfirmedCluster(t.Context()); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
			if slices.Contains(f.probes, "b") || f.warnings != nil {
				t.Errorf("probed %q, and warned %q", f.probes, f.warnings)
			}
		})
	}
}

func TestAClusterWithoutAQuorumIsStillShown(t *testing.T) {
	withServers(t, "frozen,starting,cut off", func(t *testing.T, f *fakeServers) {
		if s, err := f.client.ConfirmedCluster(t.Context()); s.Asked != "c" {
			t.Errorf("%q answered: %v", s.Asked, err)
		}
	})
}

func TestAChangeWaitsOutAnElection(t *testing.T) {
	withServers(t, "cut off,cut off", func(t *testing.T, f *fakeServers) {
		time.AfterFunc(electionMax/2, func() { f.set("b", "up") })
		if err := f.client.Undeploy(t.Context(), "x"); err != nil {
			t.Error(err)
		}
		f.want(t, "b"+aChange)
	})
}

func TestEachServerIsNamedWhenAllAreDown(t *testing.T) {
	for states, want := range map[string]string{
		"refuses,frozen,drops": "a:1 (connection refused), b:1 (no answer within 5s), c:1 (no answer within 5s)",
		"refuses,starting":     "a:1 (connection refused), b:1 (the node is still starting)",
	} {
		withServers(t, states, func(t *testing.T, f *fakeServers) {
			began := time.Now()
			_, err := f.client.ConfirmedCluster(t.Context())
			if !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), want) || time.Since(began) > probeMax+headStartsMax {
				t.Errorf("got %v after %s, want %s", err, time.Since(began), want)
			}
		})
	}
}

func TestAPinnedClientAsksNoOtherServer(t *testing.T) {
	withServers(t, "refuses,up,up", func(t *testing.T, f *fakeServers) {
		if _, err := f.client.ConfirmedCluster(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.set("b", "frozen")
		if _, err := f.client.Pinned().ConfirmedCluster(t.Context()); !errors.Is(err, ErrUnreachable) {
			t.Errorf("got %v", err)
		}
		f.want(t, "b"+aRead, "b"+aRead)
	})
}
