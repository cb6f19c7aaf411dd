package transport

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

const (
	serverPayload = 1 << 20
	// serverPending is what the server keeps for one connection. The windows
	// keep what is on its way far below.
	serverPending = 8 * windowAll
	readyMax      = 10 * time.Second
	routePing     = time.Second
	serverPrefix  = "sluice-" // before the node's number in its server's name
	// noClientPort cannot be bound, so the server has no listener for clients: this node's
	// connect in process. The server's DontListen would keep its routes from starting,
	// which wait until it has tried this port.
	noClientPort = 1 << 16
)

// embed runs a NATS server in this process. Those of all nodes are joined each
// with each. Each lane is an account of its own and so has a connection of its
// own between two servers. Clients are only those of this process, by keys that
// are made here and kept in memory.
func embed(o Options, t *Transport, arrive arrival) (carrier, error) {
	var (
		accounts []*server.Account
		names    []string
		users    []*server.NkeyUser
		login    [lanes]nats.Option
	)
	for l := range Lane(lanes) {
		key, err := nkeys.CreateUser()
		if err != nil {
			return nil, err
		}
		public, err := key.PublicKey()
		if err != nil {
			return nil, err
		}
		account := server.NewAccount(l.String())
		accounts, names = append(accounts, account), append(names, l.String())
		users = append(users, &server.NkeyUser{Nkey: public, Account: account})
		login[l] = nats.Nkey(public, key.Sign)
	}
	options, err := o.serverOptions()
	if err != nil {
		return nil, err
	}
	options.Accounts, options.Nkeys, options.Cluster.PinnedAccounts = accounts, users, names
	w := &wired{options: options.Clone()} // the server changes its own
	if o.Lines != DirectOff && !direct.Supported() {
		t.log.Warn("this program's nats-server takes no direct connections; replicating over the NATS route, which uses more CPU; pin the version that sluice requires in go.mod", "version", server.VERSION)
	} else if o.Lines != DirectOff {
		w.acceptor = t.newAcceptor(options.Cluster, arrive)
		options.CustomRouterAuthentication = w.acceptor
	}
	s, err := server.NewServer(options)
	if err != nil {
		return nil, fmt.Errorf("NATS server: %w", err)
	}
	log := &serverLog{t: t, fatal: make(chan string, 1), listens: make(chan struct{}, 1), said: map[string]time.Time{}}
	s.SetLoggerV2(log, false, false, false)
	w.server = s
	s.Start()
	if err := log.ready(s); err != nil {
		w.close()
		return nil, fmt.Errorf("listen on %s: %w", o.Listen, err)
	}
	w.sharePort(o, t)
	err = w.connect(o, t, arrive, "", func(l Lane) []nats.Option {
		return []nats.Option{nats.InProcessServer(s), login[l]}
	})
	if err != nil {
		w.close()
		return nil, fmt.Errorf("connect to this node's NATS server: %w", err)
	}
	return w, nil
}

// serverOptions are what the server needs beside accounts and keys.
func (o *Options) serverOptions() (*server.Options, error) {
	host, port, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: port %q is not a number from 0 to 65535", o.Listen, port)
	}
	cluster := server.ClusterOpts{
		Name: "sluice", Host: host, Port: int(n), Advertise: o.Advertise, PoolSize: 1, NoAdvertise: true,
		PingInterval: routePing, MaxPingsOut: 3, Compression: server.CompressionOpts{Mode: server.CompressionOff},
	}
	if o.Rehearsal {
		cluster.Name += "-rehearsal" // servers with different names refuse each other
	}
	if n == 0 {
		cluster.Port = server.RANDOM_PORT
	}
	login := o.routeLogin()
	cluster.Username = login.Username()
	cluster.Password, _ = login.Password()
	if o.TLS != nil {
		cluster.TLSConfig, cluster.TLSTimeout = o.TLS.Clone(), 5
	}
	var routes []*url.URL
	for _, text := range o.Routes {
		route, err := url.Parse(text)
		if err == nil && !slices.Contains([]string{"nats", "nats-route", "tls"}, route.Scheme) {
			err = errors.New("want nats://HOST:PORT")
		}
		if err != nil {
			return nil, fmt.Errorf("route %q: %w", text, err)
		}
		if _, _, err := net.SplitHostPort(route.Host); err != nil {
			return nil, fmt.Errorf("route %q: %w", text, err)
		}
		if route.User == nil {
			route.User = login
		}
		routes = append(routes, route)
	}
	return &server.Options{
		ServerName: fmt.Sprintf(serverPrefix+"%d-%s", o.Node, rand.Text()), // a node that starts anew is another server
		Host:       "127.0.0.1", Port: noClientPort,
		NoLog: true, NoSigs: true, MaxPayload: serverPayload, MaxPending: serverPending, NoFastProducerStall: true,
		Cluster: cluster, Routes: routes,
	}, nil
}

// routeLogin is nil without a key.
func (o *Options) routeLogin() *url.Userinfo {
	if o.Key == "" {
		return nil
	}
	return url.UserPassword("sluice", routePassword(o.Key))
}

// routesByNode lists the connections of s to the servers of other nodes.
func routesByNode(s *server.Server) map[int32][]*server.RouteInfo {
	all, err := s.Routez(nil)
	if err != nil {
		return nil
	}
	routes := map[int32][]*server.RouteInfo{}
	for _, r := range all.Routes {
		number, _, _ := strings.Cut(strings.TrimPrefix(r.RemoteName, serverPrefix), "-")
		if node, err := strconv.ParseInt(number, 10, 32); err == nil {
			routes[int32(node)] = append(routes[int32(node)], r)
		}
	}
	return routes
}

// embedded is the carrier with this node's own NATS server, or nil.
func (t *Transport) embedded() *wired {
	w, ok := t.carrier.(*wired)
	if m, migrates := t.carrier.(*migrating); migrates {
		w, ok = m.wired, true
	}
	if !ok || w.server == nil {
		return nil
	}
	return w
}

// Routed lists the nodes that have answered at a configured route. One that has only dialed this
// node, or that another has introduced, is not among them.
func (t *Transport) Routed() (nodes []int32) {
	w := t.embedded()
	if w == nil {
		return nil
	}
	for node, routes := range routesByNode(w.server) {
		if slices.ContainsFunc(routes, func(r *server.RouteInfo) bool { return r.IsConfigured }) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// roundTrips are those between this server and those of other nodes, by node.
func (w *wired) roundTrips() map[int32]time.Duration {
	if w.server == nil {
		return nil
	}
	trips := map[int32]time.Duration{}
	for node, routes := range routesByNode(w.server) {
		for _, r := range routes {
			took, err := time.ParseDuration(r.RTT)
			if was, ok := trips[node]; err == nil && (!ok || took < was) {
				trips[node] = took
			}
		}
	}
	return trips
}

// routePassword is what servers that know the key tell each other; the key
// itself crosses no wire.
func routePassword(key string) string {
	h := hmac.New(sha256.New, []byte(strings.TrimSpace(key)))
	h.Write([]byte("sluice route"))
	return hex.EncodeToString(h.Sum(nil))
}

// redacted leaves passwords and tokens out of a list of URLs.
func redacted(list string) string {
	urls := strings.Split(list, ",")
	for i, text := range urls {
		scheme, rest, found := strings.Cut(strings.TrimSpace(text), "://")
		if !found {
			scheme, rest = "nats", scheme
		}
		urls[i] = scheme + "://" + rest[strings.LastIndexByte(rest, '@')+1:]
	}
	return strings.Join(urls, ",")
}
