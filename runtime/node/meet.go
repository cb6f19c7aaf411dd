package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/security/keyfile"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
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
	stopTicks func()
	clusterID func() string // as peers are told it; "" before the node is in a cluster

	firstContacts firstContacts
}

// meet starts what joins this node to others. It comes before any actor is
// spawned, as the transport gives the system its address.
func (m *membership) meet(system *actor.ActorSystem, secure func(*transport.NATS) error, port *controllerPort) (*meeting, error) {
	c := m.env.Config.Cluster
	was, err := broker.ClusterOf(m.env.store)
	if err != nil { // the others may have what it takes to mend that
		m.env.Log.Warn("cannot read the cluster id from the store; connecting without it", "err", err)
	}
	cluster := func() string { return cmp.Or(m.ClusterID(), was) } // from the first hello on
	o := transport.Options{
		Node: m.env.Config.BrokerID(), Name: m.env.Config.Name, Cluster: cluster, Incarnation: m.env.incarnation, Store: m.env.store.ID(), Taken: m.refused,
		GivenUp: func(node int32, store string) bool { return broker.GivenUp(m.env.store, node, store) }, System: system, Log: m.env.Log,
		NATS: transport.NATS{Listen: c.Listen, Advertise: c.Advertise, Lines: c.Lines, Routes: c.Routes, URL: c.URL, Credentials: c.Credentials},
	}
	o.Registered, o.Copy = m.registeredIncarnation, broker.IsCopy(m.env.store)
	o.Rehearsal, o.Clients = m.rehearsal, port.admit
	o.Addresses, o.Remember, o.Removed = readAddresses(m.env.Config), m.saveAddresses, m.removed
	if err := secure(&o.NATS); err != nil {
		return nil, err
	}
	switch {
	case c.KeyFile != "" && c.URL != "":
		o.NKey = c.KeyFile
	case c.PasswordOf != "":
		if o.Key, err = peerKey(m.env.Config); err != nil {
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
	if m.env.Config.AllowChaos {
		o.Fault = network.Filter
	}
	t, err := transport.Start(o)
	if err != nil {
		return nil, err
	}
	met := &meeting{transport: t, clusterID: cluster, network: network, exchange: replica.NewExchange(uint64(o.Node), t, m.env.Log)}
	t.Deliver(func(from uint64, _ replica.Lane, frame []byte) { met.exchange.Receive(from, frame) }, met.exchange.Room)
	met.unwatch = t.Watch(func(p transport.Peer) {
		if p.Up {
			met.firstContacts.note(p)
			met.exchange.Up(uint64(p.Node))
		} else {
			met.exchange.Down(uint64(p.Node))
		}
	})
	met.stopTicks = startLoop(m.env.Log, "Raft ticker", met.tick)
	return met, nil
}

// refused ends a process that the cluster refuses. A duplicate is a configuration error: restarted
// by a service manager, a copy would take the original's place at that one's next restart.
func (m *membership) refused(err error) {
	if errors.Is(err, transport.ErrDuplicateNode) {
		err = fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
	}
	m.env.Fatal(err)
}

func (m *membership) registeredIncarnation(node int32) uint64 {
	b := m.Broker()
	if b == nil {
		return 0
	}
	member, _ := b.Catalog.Controller().Image().Broker(node)
	return member.Incarnation
}

// clusterTLS sets how this node proves itself to others and they to it.
func (sec *nodeSecurity) clusterTLS(o *transport.NATS) error {
	c := sec.config.Cluster
	if c.KeystoreOf != "" {
		peers, between, err := peerTLS(sec.config)
		if err == nil {
			sec.Certs.Add("cluster", peers)
			o.TLS, o.Recheck = between, peers.Recheck()
		}
		return err
	}
	if c.CertFile == "" {
		return nil
	}
	cluster, err := certs.NewCluster(c.CertFile, c.CertKeyFile, c.CAFile, c.CRLFile)
	if err != nil {
		return err
	}
	sec.Certs.Add("cluster", cluster)
	o.TLS, o.Recheck = cluster.Config(peerAddresses(c)), cluster.Recheck()
	return nil
}

// clusterKey reads the secret that the nodes share. A file that others can read
// is no secret.
func clusterKey(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("cluster-key: %w", err)
	}
	if err := keyfile.CheckPrivate(path, info); err != nil {
		return "", fmt.Errorf("cluster-key: %w", err)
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
func (m *meeting) tick(done <-chan struct{}) {
	for range task.Ticks(done, tickEvery) {
		m.exchange.Tick()
	}
}

// watchPeers tells fn of the other nodes that can be reached, and of each that
// comes or goes.
func (m *meeting) watchPeers(fn func(node int32, up bool)) (stop func()) {
	return m.transport.Watch(func(p transport.Peer) { fn(p.Node, p.Up) })
}

// leave ends what joins the node to others.
func (m *membership) leave(ctx context.Context) error {
	met := m.meeting
	if met == nil {
		return nil
	}
	met.stopTicks()
	met.unwatch()
	err := met.transport.Close(ctx)
	met.exchange.Close()
	return err
}

// ClusterAddr is where other nodes find this one; "" where it is alone, or meets
// them at a NATS server outside.
func (m *membership) ClusterAddr() string {
	if m.meeting == nil {
		return ""
	}
	return m.meeting.transport.Addr()
}

// addressesFile holds the --cluster addresses of the other nodes, so that a node finds them
// when its --routes lead nowhere any more. It is not in backups, and counts only with the
// same --routes: a copy that is started for a rehearsal must not dial the real cluster.
const addressesFile = "addresses"

type storedAddresses struct {
	Routes string           `json:"routes"` // a hash, as they may hold passwords
	Nodes  map[int32]string `json:"nodes"`
}

func routesHash(c config.Node) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(c.Cluster.Routes)), ",")))
	return hex.EncodeToString(sum[:8])
}

// readAddresses returns nil if the file is missing or damaged; the peers announce them again.
func readAddresses(c config.Node) map[int32]string {
	var stored storedAddresses
	text, err := os.ReadFile(filepath.Join(c.Dir, addressesFile))
	if err != nil || json.Unmarshal(text, &stored) != nil || stored.Routes != routesHash(c) {
		return nil
	}
	return stored.Nodes
}

func (m *membership) saveAddresses(nodes map[int32]string) {
	text, err := json.Marshal(storedAddresses{routesHash(m.env.Config), nodes})
	if err == nil {
		path := filepath.Join(m.env.Config.Dir, addressesFile)
		err = durable.File{Path: path, Temp: path + ".new"}.Replace(text)
	}
	if err != nil {
		m.env.Log.Warn("cannot store the addresses of the other nodes; the next start relies on --routes", "err", err)
	}
}

// removed reports whether node is not a member. Only current metadata can tell.
func (m *membership) removed(node int32) bool {
	b := m.Broker()
	if b == nil || !b.Catalog.Controller().Leased() {
		return false
	}
	member, known := b.Catalog.Controller().Image().Broker(node)
	return !known || member.State == controller.Gone
}
