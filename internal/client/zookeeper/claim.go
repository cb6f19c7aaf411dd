package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrClaimed is returned for a znode that another session holds.
var ErrClaimed = errors.New("another session holds the znode")

// Claim asks one of the servers, and creates an ephemeral znode if check passes. The znode lasts
// until release is called or the connection breaks. It lies at the top and has the root in its name,
// since the root may not exist. ctx bounds only the call.
func (a Address) Claim(ctx context.Context, name string, check func(Session) error) (release func(), err error) {
	server := a.Servers[rand.N(len(a.Servers))]
	name = "/" + name + strings.ReplaceAll(strings.TrimSuffix(a.Root, "/"), "/", "-")
	session, abort := context.WithCancel(context.Background())
	claimed, released, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	task.Go(task.Logged(nil, "ZooKeeper session", func(err error) { ended <- err }), func() {
		defer abort()
		ended <- withSession(session, server, math.MaxInt64, func(conn *zk.Conn) error {
			if err := check(Session{conn, a.Root}); err != nil {
				return err
			}
			if _, err := conn.Create(name, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
				return err
			}
			close(claimed)
			select {
			case <-released:
			case <-session.Done():
			}
			return nil
		})
	})
	ctx, cancel := context.WithTimeoutCause(ctx, maxServerTimeout, fmt.Errorf("no response within %v", maxServerTimeout))
	defer cancel()
	select {
	case <-claimed:
		return func() {
			close(released)
			<-session.Done() // the znode ends with the session, however that ends
		}, nil
	case <-ctx.Done():
		abort()
		err = context.Cause(ctx)
	case err = <-ended:
	}
	if errors.Is(err, zk.ErrNodeExists) {
		err = ErrClaimed
	}
	return nil, fmt.Errorf("%s: %w", server, err)
}
