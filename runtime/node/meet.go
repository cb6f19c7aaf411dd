package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/certs"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/transport"
)

// tickEvery is a tenth of the time after which a replica misses its leader. A
// leader whose node is gone is missed sooner: the transport says so.
const tickEvery = 100 * time.Millisecond

// meeting is what joins a node to the others of its cluster.
type meeting struct {
	transport *transport.Transport
	exchange  *replica.Exchange
	network   *faults.Network
	unwatch   func()
	ticks     chan struct{} // closed: no further tick
	ticked    chan struct{}
}

// meet starts what joins this node to others. It comes before any actor is
// spawned, as the transport gives the system its address.
func (n *Node) meet(system *actor.ActorSystem) (*meeting, error) {
	c := n.opt.Config.Cluster
	was, err := broker.ClusterOf(n.store)
	if err != nil { // the others may have what it takes to mend that
		n.opt.Log.Warn("cannot read the cluster id from the store; connecting without it", "err", err)
	}
	cluster := func() string { return cmp.Or(n.ClusterID(), was) } // from the first hello on
	o := transport.Options{
		Node: n.opt.Config.BrokerID(), Name: n.opt.Config.Name, Cluster: cluster, Incarnation: n.incarnation, Store: n.store.ID(), Taken: n.refused,
		GivenUp: func(node int32, store string) bool { return broker.GivenUp(n.store, node, store) }, System: system, Log: n.opt.Log,
		NATS: transport.NATS{Listen: c.Listen, Advertise: c.Advertise, Lines: c.Lines, Routes: c.Routes, URL: c.URL, Credentials: c.Credentials},
	}
	o.Registered, o.Copy = n.registeredIncarnation, broker.IsCopy(n.store)
	o.Addresses, o.Remember, o.Removed = readAddresses(n.opt.Config), n.saveAddresses, n.removed
	if o.TLS, err = n.clusterTLS(c); err != nil {
		return nil, err
	}
	switch {
	case c.KeyFile != "" && c.URL != "":
		o.NKey = c.KeyFile
	case c.PasswordOf != "":
		if o.Key, err = peerKey(n.opt.Config); err != nil {
			return nil, err
		}
	case c.KeyFile != "":
		if o.Key, err = clusterKey(c.KeyFile); err != nil {
			return nil, err
		}
	}
	if o.Previous, err = previousCluster(c); err != nil {
		return nil, err
	}
	network := new(faults.Network)
	if n.opt.Config.AllowChaos {
		o.Fault = network.Filter
	}
	t, err := transport.Start(o)
	if err != nil {
		return nil, err
	}
	m := &meeting{
		transport: t, network: network, exchange: replica.NewExchange(uint64(o.Node), t, n.opt.Log), ticks: make(chan struct{}), ticked: make(chan struct{}),
	}
	t.Deliver(func(from uint64, _ replica.Lane, frame []byte) { m.exchange.Receive(from, frame) }, m.exchange.Room)
	m.unwatch = t.Watch(func(p transport.Peer) {
		if p.Up {
			m.exchange.Up(uint64(p.Node))
		} else {
			m.exchange.Down(uint64(p.Node))
		}
	})
	owner := task.Logged(n.opt.Log, "Raft ticker")
	task.Go(owner, func() {
		defer close(m.ticked)
		task.Retry(m.ticks, owner, m.tick)
	})
	return m, nil
}

// refused ends a process that the cluster refuses. A duplicate is a configuration error: restarted
// by a service manager, a copy would take the original's place at that one's next restart.
func (n *Node) refused(err error) {
	if errors.Is(err, transport.ErrDuplicateNode) {
		err = fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	n.opt.Fatal(err)
}

func (n *Node) registeredIncarnation(node int32) uint64 {
	b := n.Broker()
	if b == nil {
		return 0
	}
	member, _ := b.Controller().Image().Broker(node)
	return member.Incarnation
}

// clusterTLS is how this node proves itself to others and they to it.
func (n *Node) clusterTLS(c config.Cluster) (*tls.Config, error) {
	if c.KeystoreOf != "" {
		peers, between, err := peerTLS(n.opt.Config)
		if err == nil {
			n.certs.Add("cluster", peers)
		}
		return between, err
	}
	if c.CertFile == "" {
		return nil, nil
	}
	cluster, err := certs.NewCluster(c.CertFile, c.CertKeyFile, c.CAFile)
	if err != nil {
		return nil, err
	}
	n.certs.Add("cluster", cluster)
	return cluster.Config(), nil
}

// clusterKey reads the secret that the nodes share. A file that others can read
// is no secret.
func clusterKey(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("cluster-key: %w", err)
	}
	if info.Mode().Perm()&0o077 != 0 {
		return "", fmt.Errorf("cluster-key: %s can be read by others (mode %o): chmod 600", path, info.Mode().Perm())
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("cluster-key: %w", err)
	}
	key := strings.TrimSpace(string(text))
	if len(key) < keyLeast {
		return "", fmt.Errorf("cluster-key: %s holds %d characters: want a secret of %d at least", path, len(key), keyLeast)
	}
	return key, nil
}

// keyLeast is how long a secret is at least that nobody guesses.
const keyLeast = 16

// tick lets time pass for all replicas of the node.
func (m *meeting) tick() {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			m.exchange.Tick()
		case <-m.ticks:
			return
		}
	}
}

// watchPeers tells fn of the other nodes that can be reached, and of each that
// comes or goes.
func (m *meeting) watchPeers(fn func(node int32, up bool)) (stop func()) {
	return m.transport.Watch(func(p transport.Peer) { fn(p.Node, p.Up) })
}

// leave ends what joins the node to others.
func (m *meeting) leave(ctx context.Context) error {
	close(m.ticks)
	<-m.ticked
	m.unwatch()
	err := m.transport.Close(ctx)
	m.exchange.Close()
	return err
}

// ClusterAddr is where other nodes find this one; "" where it is alone, or meets
// them at a NATS server outside.
func (n *Node) ClusterAddr() string {
	if n.meeting == nil {
		return ""
	}
	return n.meeting.transport.Addr()
}
