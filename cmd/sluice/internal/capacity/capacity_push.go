package capacity

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/load/measure"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// push sends to one source that waits for senders, as fast as it takes what it is
// sent. The senders run beside the source and share its processors.
type push struct {
	kind, addr string
	size       int
}

const (
	// pushRetry is the pause before a source that does not listen, or has no room,
	// is tried again.
	pushRetry = 5 * time.Millisecond
	// syslogHead is what a source takes off a message of syslog.
	syslogHead = "<13>1 2026-01-01T00:00:00Z host app 1 - - "
)

// notPushed is why nobody here can send to s; "" where somebody can.
func notPushed(s topologies.Component) string {
	for _, name := range []string{"ssl", "enableSSL"} {
		if v, ok := s.Settings.Value(name); ok && strings.EqualFold(strings.TrimSpace(v.Text), "true") {
			return "it requires TLS, which the load generator does not support"
		}
	}
	if s.Kind.Name != "http" {
		return ""
	}
	if handler, ok := kinds.Lookup(kinds.Handler, s.Settings.String("handler")); !ok || handler.Name != "json" {
		return "its handler does not accept JSON"
	}
	return ""
}

// pushed is a source of the file on a free port of this machine, with senders for
// as long as the stage runs.
func (r *capacityRun) pushed(s topologies.Component) (topologies.Component, error) {
	addr, err := freeport.Addr()
	if err != nil {
		return s, err
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return s, err
	}
	r.pushes = append(r.pushes, push{s.Kind.Name, addr, r.asked.Size})
	texts := map[string]string{"bind": host, "port": port}
	switch s.Kind.Name {
	case "netcat":
		texts["max-line-length"] = strconv.Itoa(max(s.Settings.Int("max-line-length"), r.asked.Size+1))
	case "syslogtcp":
		texts["eventSize"] = strconv.Itoa(max(s.Settings.Int("eventSize"), r.asked.Size+len(syslogHead)))
		fallthrough
	case "syslogudp":
		delete(texts, "bind")
		texts["host"] = host
	}
	return changed(s, texts), nil
}

// pushAll has the senders of the stage send until stop is called.
func (r *capacityRun) pushAll() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var senders sync.WaitGroup
	for _, p := range r.pushes {
		send := p.sender()
		for range measure.Connections {
			senders.Go(func() {
				for ctx.Err() == nil {
					send(ctx)
					backoff.Sleep(ctx, pushRetry)
				}
			})
		}
	}
	r.pushes = nil
	return func() {
		cancel()
		senders.Wait()
	}
}

// sender is a function that sends until it cannot, or ctx ends.
func (p push) sender() func(context.Context) {
	lines := feedBlock(p.size)
	switch p.kind {
	case "http":
		return p.requests(lines)
	case "syslogtcp", "syslogudp":
		lines = append([]byte(syslogHead), bytes.ReplaceAll(lines[:len(lines)-1], []byte("\n"), []byte("\n"+syslogHead))...)
		lines = append(lines, '\n')
	}
	if p.kind == "syslogudp" {
		return p.datagrams(lines)
	}
	return func(ctx context.Context) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.addr)
		if err != nil {
			return
		}
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		defer conn.Close()
		go func() { _, _ = io.Copy(io.Discard, conn) }() // netcat's answers
		for err == nil {
			_, err = conn.Write(lines)
		}
	}
}

func (p push) datagrams(lines []byte) func(context.Context) {
	return func(ctx context.Context) {
		conn, err := net.Dial("udp", p.addr)
		if err != nil {
			return
		}
		defer conn.Close()
		for line := range bytes.Lines(lines) {
			if _, err := conn.Write(line); err != nil || ctx.Err() != nil {
				return
			}
		}
	}
}

func (p push) requests(lines []byte) func(context.Context) {
	body, _ := measure.Forms["flume"].Request(nil, lines, measure.EventsPerRequest)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: measure.Connections}}
	return func(ctx context.Context) {
		defer client.CloseIdleConnections()
		for measure.Post(ctx, client, "http://"+p.addr, body) == nil { // until there is no room
		}
	}
}
