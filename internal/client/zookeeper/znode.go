package zookeeper

import (
	"context"
	"fmt"
	"path"
)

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
