package syslog

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
)

// multiportSyslogTCP is syslogtcp on several ports. It knows less of what syslog
// messages look like, as in Flume.
type multiportSyslogTCP struct {
	netio.Endpoint // the first port that could be had
	syslogOptions
	api.Problems
	ports      []syslogPort
	portHeader string
}

type syslogPort struct {
	*netio.TCPServer
	listener net.Listener // nil while the port cannot be listened on
	number   string
	charset  *charsets.Charset // nil: UTF-8
}

func NewMultiportTCP(s topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	m := &multiportSyslogTCP{Endpoint: netio.NewEndpoint(), syslogOptions: newSyslogOptions(s, env, true), portHeader: s.String("portHeader")}
	m.nul = readNulRule(s)
	seen := map[int]bool{}
	for _, text := range s.List("ports") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 || n > 65535 || n > 0 && seen[n] {
			s.Fail("ports", strconv.Quote(text)+" is an invalid or duplicate port: expected port numbers separated by spaces")
			continue
		}
		seen[n] = true
		p := syslogPort{TCPServer: netio.NewTCPServer(s.String("host"), n, config, env), number: text}
		p.Unacknowledged = true
		name := "charset.default"
		if s.Has("charset.port." + text) {
			name = "charset.port." + text
		}
		if p.charset, err = charsets.Lookup(s.String(name)); err != nil {
			s.Fail(name, err.Error())
		} else if p.charset.UTF8() {
			p.charset = nil
		} else if p.charset.Unit() > 1 {
			s.Fail(name, "UTF-16 and UTF-32 are not supported: messages are split at a one-byte newline")
		}
		m.ports = append(m.ports, p)
	}
	if len(m.ports) == 0 && s.Err() == nil {
		s.Fail("ports", "is missing: set the ports to listen on, separated by spaces")
	}
	return m, s.Err()
}

func (m *multiportSyslogTCP) Run(ctx context.Context, out api.Out) error {
	if err := m.listen(ctx); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var all sync.WaitGroup
	for i := range m.ports {
		all.Go(func() {
			defer api.Recover(ctx)
			if err := m.serve(ctx, &m.ports[i], out); err != nil {
				stop(err)
			}
		})
	}
	all.Wait()
	if err := context.Cause(ctx); err != context.Canceled {
		return err
	}
	return nil
}

// listen tries each port once. It fails when none can be listened on.
func (m *multiportSyslogTCP) listen(ctx context.Context) error {
	var first net.Addr
	var errs []error
	for i := range m.ports {
		p := &m.ports[i]
		var err error
		if p.listener, err = p.Listen(ctx); err != nil {
			errs = append(errs, err)
			m.Report(p.number, err)
		} else if first == nil {
			first = p.listener.Addr()
		}
	}
	if first == nil {
		return errors.Join(errs...)
	}
	for _, err := range errs {
		m.ports[0].Log.Error("cannot listen on a port; retrying", "err", err)
	}
	m.Bind(first)
	return nil
}

// listenBackoff is the wait between attempts to bind a port.
var listenBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// serve takes messages on one port, as soon as it can be listened on.
func (m *multiportSyslogTCP) serve(ctx context.Context, p *syslogPort, out api.Out) error {
	for attempt := 0; p.listener == nil; attempt++ {
		if listenBackoff.Wait(ctx, attempt) != nil {
			return nil
		}
		var err error
		p.listener, err = p.Listen(ctx)
		m.Report(p.number, err)
	}
	return p.Accept(ctx, p.listener, func(ctx context.Context, conn net.Conn) {
		c := newSyslogConn(&m.syslogOptions, p.Counters, out)
		c.sender = m.senderOf(ctx, conn.RemoteAddr())
		if !m.compat {
			c.charset = p.charset
		}
		c.portHeader, c.port = m.portHeader, []byte(p.number)
		c.run(ctx, conn)
	})
}

func (m *multiportSyslogTCP) Settled(api.Checkpoint) {}
