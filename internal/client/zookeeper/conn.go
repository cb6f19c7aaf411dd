package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/sluicehq/sluice/internal/task"
)

// Conn is a session that also writes. It does not reconnect: after an error, close it and dial again.
// It is for one goroutine.
//
// The znodes of Claim, Claimed and Update lie at the top and have the root in their names, since the
// root may not exist.
type Conn struct {
	Session
	// Server is the HOST:PORT that it is connected to.
	Server string

	held    map[string]bool
	closing chan struct{}
	ended   chan error
}

// Dial opens a session with one of the servers. ctx bounds only the call.
func (a Address) Dial(ctx context.Context) (*Conn, error) {
	c := &Conn{Server: a.Servers[rand.N(len(a.Servers))], held: map[string]bool{}, closing: make(chan struct{}), ended: make(chan error, 1)}
	session, abort := context.WithCancel(context.Background())
	opened := make(chan *zk.Conn, 1)
	task.Go(task.Logged(nil, "ZooKeeper session", func(err error) { c.ended <- err }), func() {
		defer abort()
		c.ended <- withSession(session, c.Server, math.MaxInt64, func(conn *zk.Conn) error {
			if _, err := conn.Sync("/"); err != nil {
				return err
			}
			opened <- conn
			_ = task.Wait(session, c.closing)
			return nil
		})
	})
	var err error
	select {
	case conn := <-opened:
		c.Session = Session{conn, a.Root}
		return c, nil
	case err = <-c.ended:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-time.After(maxServerTimeout):
		err = fmt.Errorf("no response within %v", maxServerTimeout)
	}
	abort()
	return nil, fmt.Errorf("%s: %w", c.Server, err)
}

// Close ends the session, and with it the claims. Those of a broken connection last until it expires.
func (c *Conn) Close() {
	close(c.closing)
	<-c.ended //nolint:errcheck // after an error, the session expires by itself
}

func (c *Conn) atTop(name string) string {
	return "/" + name + strings.ReplaceAll(strings.TrimSuffix(c.root, "/"), "/", "-")
}

// Claim creates an ephemeral znode unless another session has it, and reports whether this one does.
func (c *Conn) Claim(name string, data []byte) (bool, error) {
	if c.held[name] {
		return true, nil
	}
	if taken, err := c.Claimed(name); taken || err != nil { // a failed create would be logged to disk
		return false, err
	}
	_, err := c.conn.Create(c.atTop(name), data, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))
	if errors.Is(err, zk.ErrNodeExists) {
		return false, nil
	}
	c.held[name] = err == nil
	return c.held[name], err
}

// Claimed reports whether any session holds the znode.
func (c *Conn) Claimed(name string) (bool, error) {
	exists, _, err := c.conn.Exists(c.atTop(name))
	return exists, err
}

// updateAttemptsMax bounds how often an Update yields to other writers.
const updateAttemptsMax = 100

// Update replaces the data of a persistent znode atomically. change gets nil for one that does not
// exist, and is called again if another session has written meanwhile. Equal data is not written.
func (c *Conn) Update(name string, change func(old []byte) ([]byte, error)) (err error) {
	for range updateAttemptsMax {
		err = c.compareAndSet(c.atTop(name), change)
		if !errors.Is(err, zk.ErrBadVersion) && !errors.Is(err, zk.ErrNodeExists) {
			break
		}
	}
	return err
}

func (c *Conn) compareAndSet(path string, change func(old []byte) ([]byte, error)) error {
	old, stat, err := c.conn.Get(path)
	missing := errors.Is(err, zk.ErrNoNode)
	if err != nil && !missing {
		return err
	}
	switch data, err := change(old); {
	case err != nil || bytes.Equal(data, old):
		return err
	case missing:
		_, err = c.conn.Create(path, data, 0, zk.WorldACL(zk.PermAll))
		return err
	default:
		_, err = c.conn.Set(path, data, stat.Version)
		return err
	}
}
