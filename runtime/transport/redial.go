package transport

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/json"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/sharedport"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

const (
	redialEvery  = time.Second
	lookupMax    = time.Second // for the names of all --routes
	addressesMax = hearsMax
)

// redialer keeps an embedded server connected to every other node. NATS redials a
// configured route for ever, but a discovered one only once, and knows none of those after a
// restart. So nodes announce their addresses, and the address of a node that is not
// connected becomes a configured route. NATS's ConnectRetries would not survive a restart,
// and would go on dialing nodes that were removed.
type redialer struct {
	t       *Transport
	server  *server.Server
	options *server.Options // as the server was started; never changed
	publish func([]byte) error

	mu    sync.Mutex
	heard map[int32]announcement // since the last pass

	// The rest belongs to run.
	addresses map[int32]string // HOST:PORT
	resolved  map[int32]string // the server whose own announcement gave the address
	missing   map[int32]bool   // at the last pass
	dialed    []string         // configured beside NATS.Routes, sorted
}

// announcement is what a node publishes every second, on a subject of its own.
type announcement struct {
	Server string `json:"server"` // NATS's id of it
	Host   string `json:"host"`   // "" if it listens on all addresses
	Port   string `json:"port"`
	// Direct says that it takes direct connections whose sender speaks first.
	Direct bool `json:"directFirst,omitempty"`
	previousAnnouncement
	// Controller is its endpoint for Kafka's admin clients, if it serves them.
	Controller string `json:"controller,omitempty"`
	// Peers are the addresses of the nodes that it is connected to. They introduce two nodes
	// whose first attempt to connect failed.
	Peers map[int32]string `json:"peers,omitempty"`
}

// startRedialer does nothing without an embedded server.
func (t *Transport) startRedialer() error {
	w, ok := t.carrier.(*wired)
	stored := t.o.Addresses
	if m, migrates := t.carrier.(*migrating); migrates {
		w, ok, stored = m.wired, true, nil // they may be those of the previous servers
	}
	if !ok {
		return nil
	}
	subject, conn := t.o.Subject+".addresses", w.conns[Control]
	r := &redialer{
		t: t, server: w.server, options: w.options, publish: func(b []byte) error { return conn.Publish(subject, b) },
		heard: map[int32]announcement{}, addresses: map[int32]string{}, resolved: map[int32]string{},
	}
	maps.Copy(r.addresses, stored)
	if _, err := conn.Subscribe(subject, func(m *nats.Msg) {
		defer task.Recover(t.crashed)
		r.hear(m.Data)
	}); err != nil {
		return err
	}
	t.keep(r.run)
	return nil
}

// hear accepts an announcement only from a node's current process, and only with proof of
// the cluster's key: the server sends its password to whatever address it dials.
func (r *redialer) hear(data []byte) {
	from, payload, err := split(data)
	end := len(payload) - len(r.t.code(from, nil))
	if err != nil || end < 0 || !hmac.Equal(r.t.code(from, payload[:end]), payload[end:]) {
		return
	}
	var a announcement
	if p := (*r.t.peers.Load())[from.from]; p == nil || p.incarnation != from.incarnation || json.Unmarshal(payload[:end], &a) != nil {
		return
	}
	r.t.controllers.Store(from.from, controllerEndpoint{a.Controller, from.incarnation})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard[from.from] = a
}

func (r *redialer) run() {
	for range task.Ticks(r.t.done, redialEvery) {
		routes := routesByNode(r.server)
		before := maps.Clone(r.addresses)
		r.learn(routes)
		maps.DeleteFunc(r.addresses, func(node int32, _ string) bool {
			return len(routes[node]) == 0 && r.t.o.Removed != nil && r.t.o.Removed(node)
		})
		r.dial(routes)
		r.announce(routes)
		if r.t.o.Remember != nil && !maps.Equal(before, r.addresses) {
			r.t.o.Remember(maps.Clone(r.addresses))
		}
	}
}

// learn takes the addresses from the announcements. A connected node's own word counts.
func (r *redialer) learn(routes map[int32][]*server.RouteInfo) {
	r.mu.Lock()
	heard := r.heard
	r.heard = map[int32]announcement{}
	r.mu.Unlock()
	for node, a := range heard {
		at := slices.IndexFunc(routes[node], func(route *server.RouteInfo) bool { return route.RemoteID == a.Server })
		if _, known := r.addresses[node]; at >= 0 && (!known || r.resolved[node] != a.Server) {
			r.addresses[node], r.resolved[node] = r.asConfigured(cmp.Or(a.Host, routes[node][at].IP), a.Port), a.Server
		}
		if at >= 0 && (a.Direct || a.AnyDirect) {
			r.t.connectDirect(node, r.candidates(node), a.Server)
		}
		for other, address := range a.Peers {
			_, _, err := net.SplitHostPort(address)
			if err == nil && other != r.t.o.Node && len(routes[other]) == 0 && len(r.addresses) < addressesMax {
				r.addresses[other] = address
				delete(r.resolved, other)
			}
		}
	}
}

// candidates are where a node may be dialed. Behind NAT or a proxy only a configured route reaches it.
func (r *redialer) candidates(node int32) []string {
	all := []string{r.addresses[node]}
	for _, route := range r.options.Routes {
		if route.Host != all[0] {
			all = append(all, route.Host)
		}
	}
	return all
}

// asConfigured prefers the name by which a configured route reaches host: certificates are
// for that name, and it follows a node to another IP address.
func (r *redialer) asConfigured(host, port string) string {
	ctx, cancel := context.WithTimeout(context.Background(), lookupMax)
	defer cancel()
	for _, route := range r.options.Routes {
		if route.Port() != port {
			continue
		}
		if ips, _ := net.DefaultResolver.LookupHost(ctx, route.Hostname()); slices.Contains(ips, host) {
			return route.Host
		}
	}
	return net.JoinHostPort(host, port)
}

// dial configures a route to each node that has lacked a lane for two passes. Removing a
// route closes its connections, so it stays while it may be in use.
func (r *redialer) dial(routes map[int32][]*server.RouteInfo) {
	missing := map[int32]bool{}
	var wanted []string
	for node, address := range r.addresses {
		open, inUse := 0, false
		for _, route := range routes[node] {
			if slices.Contains(r.options.Cluster.PinnedAccounts, route.Account) {
				open++
			}
			inUse = inUse || route.DidSolicit && route.IsConfigured
		}
		missing[node] = open < lanes
		configured := slices.ContainsFunc(r.options.Routes, func(route *url.URL) bool { return route.Host == address })
		if !configured && (missing[node] && r.missing[node] || (inUse || missing[node]) && slices.Contains(r.dialed, address)) {
			wanted = append(wanted, address)
		}
	}
	r.missing = missing
	slices.Sort(wanted)
	if wanted = slices.Compact(wanted); slices.Equal(wanted, r.dialed) {
		return
	}
	options := r.options.Clone()
	for _, address := range wanted {
		options.Routes = append(options.Routes, &url.URL{Scheme: "nats", Host: address, User: r.t.o.routeLogin()})
	}
	if err := r.server.ReloadOptions(options); err != nil {
		r.t.log.Warn("cannot change the routes to other nodes; retrying", "addresses", wanted, "err", err)
		return
	}
	r.t.log.Info("changed the node addresses that are dialed in addition to --routes", "addresses", wanted)
	r.dialed = wanted
}

func (r *redialer) announce(routes map[int32][]*server.RouteInfo) {
	listening := r.server.ClusterAddr()
	if listening == nil {
		return // the server is shutting down
	}
	a := announcement{Server: r.server.ID(), Host: r.options.Cluster.Host, Port: strconv.Itoa(listening.Port), Peers: maps.Clone(r.addresses)}
	a.Direct = r.t.o.Lines != DirectOff && direct.Supported()
	if url := r.t.controllerURL.Load(); url != nil {
		a.Controller = *url
	}
	if host, port, err := net.SplitHostPort(r.t.o.Advertise); err == nil {
		if a.Host = host; port != "0" { // NATS reads 0 as its own port, too
			a.Port = port
		}
	} else if r.t.o.Advertise != "" {
		a.Host = r.t.o.Advertise
	}
	if net.ParseIP(a.Host).IsUnspecified() {
		a.Host = ""
	}
	maps.DeleteFunc(a.Peers, func(node int32, _ string) bool { return len(routes[node]) == 0 || r.resolved[node] == "" })
	payload, _ := json.Marshal(a) // it has only strings and numbers
	from := trailer{incarnation: r.t.o.Incarnation, from: r.t.o.Node, kind: whole}
	_ = r.publish(from.append(slices.Concat(payload, r.t.code(from, payload)))) // the next pass repeats it
}

// sharePort has the embedded server's port take Kafka's clients too. If that is not possible
// the server keeps the port to itself.
func (w *wired) sharePort(o Options, t *Transport) {
	listener, err := direct.TakeListener(w.server)
	if err != nil {
		t.log.Warn("the cluster port will not answer --bootstrap-controller", "err", err)
		return
	}
	w.port = sharedport.Serve(listener, sharedport.Options{
		Node: func(conn net.Conn) { direct.Admit(w.server, conn) }, Client: o.Clients, Log: t.log,
	})
}

// controllerEndpoint is what one process of a node has announced.
type controllerEndpoint struct {
	url         string
	incarnation uint64
}

// AnnounceController tells the other nodes, within a second, that this one serves Kafka's admin
// clients at url, which is LISTENER://HOST:PORT.
func (t *Transport) AnnounceController(url string) {
	if w := t.embedded(); w != nil && w.port != nil {
		t.controllerURL.Store(&url)
	}
}

// ControllerOf returns what the last known process of another node has announced, or "".
func (t *Transport) ControllerOf(node int32) (url string) {
	stored, _ := t.controllers.Load(node)
	last, _ := stored.(controllerEndpoint)
	if p := (*t.peers.Load())[node]; p != nil && p.incarnation != last.incarnation {
		return ""
	}
	return last.url
}
