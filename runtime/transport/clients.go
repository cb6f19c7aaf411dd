package transport

import (
	"net"

	"github.com/sluicehq/sluice/runtime/internal/sharedport"
	"github.com/sluicehq/sluice/runtime/transport/internal/direct"
)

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
