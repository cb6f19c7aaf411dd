package hdfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// request is a call as a NameNode sees it.
type request struct {
	clientID        string
	callID, retries int64
	method          string
	body            string
}

// fakeNameNode answers each call with what its handler writes.
type fakeNameNode struct {
	address string
	mu      sync.Mutex
	seen    []request
}

func startNameNode(t *testing.T, handle func(net.Conn, request)) *fakeNameNode {
	n := &fakeNameNode{}
	n.address = listen(t, func(conn net.Conn) { n.serve(conn, handle) }).Addr().String()
	return n
}

func listen(t *testing.T, serve func(net.Conn)) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				serve(conn)
				_ = conn.Close()
			}()
		}
	}()
	return listener
}

func (n *fakeNameNode) serve(conn net.Conn, handle func(net.Conn, request)) {
	_, _ = io.ReadFull(conn, make([]byte, 7))
	for {
		body, err := bounded.ReadFrame(conn, maxResponse)
		if err != nil {
			return
		}
		header, body, _ := pb.ParseDelimited(body)
		method, body, _ := pb.ParseDelimited(body)
		if r := (request{header.String(4), header.Sint(3), header.Sint(5), method.String(1), string(body)}); r.callID >= 0 {
			n.mu.Lock()
			n.seen = append(n.seen, request{r.clientID, r.callID, r.retries, r.method, ""})
			n.mu.Unlock()
			handle(conn, r)
		}
	}
}

func (n *fakeNameNode) requests() []request {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.seen)
}

func succeed(conn net.Conn, r request) {
	_, _ = conn.Write(frame(pb.Builder{}.Int(1, r.callID).Uint(2, rpcSuccess), nil))
}

func throw(class, message string) func(net.Conn, request) {
	return func(conn net.Conn, r request) {
		_, _ = conn.Write(frame(pb.Builder{}.Int(1, r.callID).Uint(2, 1).String(4, "org.apache.hadoop."+class).String(5, message)))
	}
}

func hangUp(conn net.Conn, _ request) { _ = conn.Close() }
func staySilent(net.Conn, request)    {}

func clientOf(t *testing.T, timeout time.Duration, nodes ...*fakeNameNode) *Client {
	cfg, err := Configure(hadoopconf.Conf{}, nodes[0].address)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes[1:] {
		cfg.NameNodes = append(cfg.NameNodes, n.address)
	}
	cfg.Timeout = timeout
	c := New(cfg)
	t.Cleanup(c.Close)
	return c
}

// The retry cache depends on it: under a new id, a rename that had worked would fail.
func TestACallKeepsItsIDOverAFailover(t *testing.T) {
	for name, lose := range map[string]func(net.Conn, request){
		"standby": throw("ipc.StandbyException", "not now"), "crashed": hangUp, "hung": staySilent,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, active := startNameNode(t, lose), startNameNode(t, succeed)
			c := clientOf(t, 2*time.Second, old, active)
			if err := errors.Join(c.Rename(t.Context(), "/a", "/b"), c.MkdirAll(t.Context(), "/c")); err != nil {
				t.Fatal(err)
			}
			first, id := old.requests(), string(c.namenodes.clientID)
			if want := []request{{id, 1, 0, "rename2", ""}}; !slices.Equal(first, want) {
				t.Errorf("the old NameNode got %v, want %v", first, want)
			}
			if got, want := active.requests(), []request{{id, 1, 1, "rename2", ""}, {id, 2, 0, "mkdirs", ""}}; !slices.Equal(got, want) {
				t.Errorf("the new NameNode got %v, want %v", got, want)
			}
		})
	}
}

func TestARetriableExceptionIsRetriedOnTheSameNameNode(t *testing.T) {
	starting := startNameNode(t, func(conn net.Conn, r request) {
		if r.retries < 2 {
			throw("ipc.RetriableException", "NameNode still not started")(conn, r)
		} else {
			succeed(conn, r)
		}
	})
	other := startNameNode(t, succeed)
	if err := clientOf(t, time.Minute, starting, other).MkdirAll(t.Context(), "/a"); err != nil || len(other.requests()) > 0 {
		t.Errorf("got %v, and the other NameNode got %v", err, other.requests())
	}
}

func TestAfterATimeoutCallsFailAtOnceAndNameEachNameNode(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	standby, hung := startNameNode(t, throw("ipc.StandbyException", "not now")), startNameNode(t, staySilent)
	c := clientOf(t, time.Second, standby, hung)
	want := "mkdirs /a: no NameNode is available: " + standby.address + " is standby, " + hung.address + " did not answer in time"
	for i := range 2 {
		if err := c.MkdirAll(t.Context(), "/a"); !errors.Is(err, ErrNoNameNode) || err.Error() != want {
			t.Errorf("call %d: got %q, want %q", i, err, want)
		}
	}
	if slices.ContainsFunc(standby.requests(), func(r request) bool { return r.callID != 1 }) {
		t.Error("the second call was sent")
	}
}

func TestACancelledCallReturns(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	c := clientOf(t, time.Hour, startNameNode(t, func(net.Conn, request) { cancel() }))
	if err := c.MkdirAll(ctx, "/a"); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestTheHTTPPortIsRecognized(t *testing.T) {
	web := startNameNode(t, func(conn net.Conn, _ request) { _, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n") })
	if err := clientOf(t, time.Hour, web).MkdirAll(t.Context(), "/a"); err == nil || !strings.Contains(err.Error(), "RPC port") {
		t.Errorf("got %v", err)
	}
}

func TestAnExceptionIsOneLineThatNamesItsCause(t *testing.T) {
	for _, test := range []struct {
		class, message string
		cause          error
		text           string
	}{
		{"security.AccessControlException", "Permission denied: \x1b[2Juser=bob\n\tat org.apache.X.check(X.java:1)", fs.ErrPermission,
			"Permission denied: [2Juser=bob (AccessControlException)"},
		{"hdfs.server.namenode.SafeModeException", "Cannot create.\nIt was turned on manually.", ErrSafeMode,
			"the NameNode is in safe mode: Cannot create. It was turned on manually."},
		{"hdfs.protocol.FSLimitException$MaxDirectoryItemsExceededException", "limit=1048576", ErrQuota, "HDFS quota exceeded: limit=1048576"},
		{"hdfs.UnknownCryptoProtocolVersionException", "No crypto protocol versions", ErrEncrypted, ErrEncrypted.Error()},
	} {
		_, err := clientOf(t, time.Minute, startNameNode(t, throw(test.class, test.message))).Create(t.Context(), "/a")
		if want := "create /a: " + test.text; !errors.Is(err, test.cause) || err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
