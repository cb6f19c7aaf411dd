// Package zookeeper reads znodes over a session that lasts for one read, watch or Conn. It
// gives go-zookeeper what that lacks: a context, and errors that say why a server failed.
package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// DefaultPort is ZooKeeper's usual client port.
	DefaultPort = 2181

	maxZnodeBytes    = 1 << 20 // ZooKeeper's default jute.maxbuffer
	maxRequestBytes  = 16 << 10
	maxServerTimeout = 5 * time.Second // so that a dead server leaves time for the others
)

// ErrNoNode is wrapped by the error for a znode that does not exist.
var ErrNoNode = errors.New("the znode does not exist")

// Ensemble is the host:port of each server.
type Ensemble []string

// ParseEnsemble reads a comma-separated list of host or host:port.
func ParseEnsemble(list string, defaultPort int) (Ensemble, error) {
	var servers Ensemble
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		host, port, err := net.SplitHostPort(item)
		if err != nil {
			host, port, err = net.SplitHostPort(item + ":" + strconv.Itoa(defaultPort))
		}
		host, port = strings.TrimSpace(host), strings.TrimSpace(port)
		n, _ := strconv.Atoi(port)
		if err != nil || host == "" || strings.ContainsAny(host, " \t/") || n < 1 || n > 65535 {
			return nil, fmt.Errorf("%q is not HOST or HOST:PORT; write the servers as zk1:2181,zk2:2181", item)
		}
		servers = append(servers, net.JoinHostPort(host, port))
	}
	if len(servers) == 0 {
		return nil, errors.New("no server is named; write the servers as zk1:2181,zk2:2181")
	}
	return servers, nil
}

func (e Ensemble) String() string { return strings.Join(e, ",") }

// Get returns the data of a znode from the first server that answers. Each server has
// timeout to do so, and five seconds at most.
func (e Ensemble) Get(ctx context.Context, path string, timeout time.Duration) (data []byte, err error) {
	err = e.try(ctx, path, timeout, func(session *zk.Conn) (err error) {
		data, _, err = session.Get(path)
		return err
	})
	return data, err
}

// try calls read with the servers in random order, until one answers.
func (e Ensemble) try(ctx context.Context, path string, timeout time.Duration, read func(*zk.Conn) error) error {
	failures := make([]string, len(e))
	for _, i := range rand.Perm(len(e)) {
		err := withSession(ctx, e[i], min(timeout, maxServerTimeout), read)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("read %s from ZooKeeper %s: %w", path, e[i], context.Cause(ctx))
		case errors.Is(err, zk.ErrNoNode):
			return fmt.Errorf("read %s from ZooKeeper %s: %w", path, e, ErrNoNode)
		case errors.Is(err, zk.ErrNoAuth), errors.Is(err, zk.ErrInvalidPath):
			return fmt.Errorf("read %s from ZooKeeper %s: %w", path, e, err)
		}
		failures[i] = e[i] + ": " + err.Error()
	}
	return fmt.Errorf("no ZooKeeper server answers (%s)", strings.Join(failures, ", "))
}

// withSession calls use with a session that ends with ctx, the timeout, or its one connection.
func withSession(ctx context.Context, server string, timeout time.Duration, use func(*zk.Conn) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	socket, err := (&net.Dialer{Timeout: maxServerTimeout}).DialContext(ctx, "tcp", server)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the address, which the caller adds
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })

	session, events, err := zk.Connect([]string{server}, 2*maxServerTimeout,
		zk.WithHostProvider(&oneServer{address: server}), zk.WithLogger(silent{}),
		zk.WithDialer(func(string, string, time.Duration) (net.Conn, error) { return socket, nil }),
		zk.WithMaxBufferSize(maxZnodeBytes), zk.WithMaxConnBufferSize(maxRequestBytes))
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	owner := task.Logged(nil, "ZooKeeper session", func(error) { cancel() })
	task.Go(owner, func() {
		defer close(ended)
		for e := range events { // until the session's goroutines have ended
			if e.State == zk.StateDisconnected {
				task.Go(owner, session.Close) // which ends its watches; go-zookeeper would reconnect instead
			}
		}
	})
	err = use(session)
	if errors.Is(err, zk.ErrNoServer) || errors.Is(err, zk.ErrClosing) || errors.Is(err, zk.ErrConnectionClosed) {
		err = cmp.Or(context.Cause(ctx), errors.New("it closed the connection: it has no quorum, or is not ZooKeeper"))
	}
	session.Close()
	cancel()
	<-ended
	return err
}

// oneServer is a zk.HostProvider that reports the end of its list after the first
// connection, which fails the requests that wait.
type oneServer struct {
	address string
	tried   bool
}

func (s *oneServer) Init([]string) error { return nil }
func (s *oneServer) Len() int            { return 1 }
func (s *oneServer) Connected()          {}

func (s *oneServer) Next() (server string, retryStart bool) {
	retryStart, s.tried = s.tried, true
	return s.address, retryStart
}

type silent struct{}

func (silent) Printf(string, ...any) {}

// Node is a znode, which need not exist.
type Node struct {
	address Address
	path    string
}

// New returns the znode at name, for a connect string such as zk1:2181,zk2:2181/chroot.
// It does not connect.
func New(connect, name string) (*Node, error) {
	address, err := ParseAddress(connect)
	if err != nil {
		return nil, err
	}
	return &Node{address, path.Join("/", name)}, nil
}

func (n *Node) String() string { return n.address.String() + n.path }

// Get returns the znode's data, which is at most 1 MiB. Each server has five seconds to answer.
func (n *Node) Get(ctx context.Context) (data []byte, err error) {
	exists := false
	err = n.address.Read(ctx, n.path, func(s Session) (err error) {
		data, exists, err = s.Get(n.path)
		return err
	})
	if err == nil && !exists {
		err = fmt.Errorf("read %s from ZooKeeper %s: %w", n.path, n.address, ErrNoNode)
	}
	return data, err
}

// Watch calls changed whenever the znode may have changed, until ctx ends. It reconnects
// with backoff.
func (n *Node) Watch(ctx context.Context, changed func()) { n.address.Watch(ctx, n.path, changed) }
