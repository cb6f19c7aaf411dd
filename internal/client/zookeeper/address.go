package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/internal/backoff"
)

// Address is a connect string: the servers, and the znode that paths start at (chroot).
type Address struct {
	Servers Ensemble
	Root    string
}

// ParseAddress reads a connect string such as zk1:2181,zk2:2181/kafka.
func ParseAddress(connect string) (Address, error) {
	list, root, _ := strings.Cut(strings.TrimSpace(connect), "/")
	servers, err := ParseEnsemble(list, DefaultPort)
	if err != nil {
		return Address{}, err
	}
	if strings.Contains(root, ",") {
		return Address{}, fmt.Errorf("%q has a path before its last server; write it once, as in zk1:2181,zk2:2181/kafka", connect)
	}
	return Address{servers, path.Join("/", root)}, nil
}

func (a Address) String() string { return a.Servers.String() + strings.TrimSuffix(a.Root, "/") }

// Session reads znodes below the root of an Address.
type Session struct {
	conn *zk.Conn
	root string
}

// Get returns the data of a znode, and whether it exists.
func (s Session) Get(name string) (data []byte, exists bool, err error) {
	data, _, err = s.conn.Get(path.Join(s.root, name))
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return data, err == nil, err
}

// Children returns the names below a znode; one that does not exist has none.
func (s Session) Children(name string) ([]string, error) {
	names, _, err := s.conn.Children(path.Join(s.root, name))
	if errors.Is(err, zk.ErrNoNode) {
		return nil, nil
	}
	return names, err
}

// Read calls read with one server after another, until one has answered all its requests
// within five seconds. what names them in errors.
func (a Address) Read(ctx context.Context, what string, read func(Session) error) error {
	return a.Servers.try(ctx, what, maxServerTimeout, func(conn *zk.Conn) error {
		// A follower may lag behind the server whose watch has fired.
		if _, err := conn.Sync("/"); err != nil {
			return err
		}
		return read(Session{conn, a.Root})
	})
}

// watchSession is how long a watch stays with one server.
const watchSession = time.Hour

var reconnect = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// Watch calls changed whenever a znode may have been created, changed or deleted, until
// ctx ends. That includes each new connection, the first one too.
func (a Address) Watch(ctx context.Context, name string, changed func()) {
	failures := 0
	for i := rand.N(len(a.Servers)); ctx.Err() == nil; i++ {
		_ = withSession(ctx, a.Servers[i%len(a.Servers)], watchSession, func(conn *zk.Conn) error {
			for {
				_, _, event, err := conn.ExistsW(path.Join(a.Root, name))
				if err != nil {
					return err
				}
				failures = 0
				changed()
				if e := <-event; e.Err != nil { // also when the session ends
					return e.Err
				}
			}
		})
		_ = reconnect.Wait(ctx, failures) // the loop looks at ctx
		failures++
	}
}
