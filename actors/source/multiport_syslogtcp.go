package source

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/tlsprops"
)

// multiportSyslogTCP is syslogtcp on several ports. It knows less of what syslog
// messages look like, as in Flume.
type multiportSyslogTCP struct {
	endpoint // the first port that could be had
	syslogOptions
	api.Problems
	ports      []syslogPort
	portHeader string
}

type syslogPort struct {
	*tcpServer
	listener net.Listener // nil while the port cannot be listened on
	number   string
	charset  charset // nil: UTF-8
}

func newMultiportSyslogTCP(s topologies.Settings, env Env) (Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	m := &multiportSyslogTCP{endpoint: newEndpoint(), syslogOptions: newSyslogOptions(s, env, true), portHeader: s.String("portHeader")}
	seen := map[int]bool{}
	for _, text := range s.List("ports") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 || n > 65535 || n > 0 && seen[n] {
			s.Fail("ports", strconv.Quote(text)+" is no port of its own: want numbers with blanks between them")
			continue
		}
		seen[n] = true
		p := syslogPort{tcpServer: newTCPServer(s.String("host"), n, config, env), number: text}
		name := "charset.default"
		if s.Has("charset.port." + text) {
			name = "charset.port." + text
		}
		if p.charset, err = charsetNamed(s.String(name)); err != nil {
			s.Fail(name, err.Error())
		} else if p.charset.UTF8() {
			p.charset = nil
		} else if p.charset.Unit() > 1 {
			s.Fail(name, "the ends of lines would not be found in it")
		}
		m.ports = append(m.ports, p)
	}
	if len(m.ports) == 0 && s.Err() == nil {
		s.Fail("ports", "is missing: want the ports to listen on, with blanks between them")
	}
	return m, s.Err()
}

func (m *multiportSyslogTCP) Run(ctx context.Context, out Out) error {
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
		if p.listener, err = p.listen(ctx); err != nil {
			errs = append(errs, err)
			m.Report(p.number, err)
		} else if first == nil {
			first = p.addr
		}
	}
	if first == nil {
		return errors.Join(errs...)
	}
	for _, err := range errs {
		m.ports[0].log.Error("a port is not served; it is tried again", "err", err)
	}
	m.bind(first)
	return nil
}

// serve takes messages on one port, as soon as it can be listened on.
func (m *multiportSyslogTCP) serve(ctx context.Context, p *syslogPort, out Out) error {
	for pause := pauseMin; p.listener == nil; pause = min(2*pause, pauseMax) {
		if !sleep(ctx, pause) {
			return nil
		}
		var err error
		p.listener, err = p.listen(ctx)
		m.Report(p.number, err)
	}
	return p.accept(ctx, p.listener, func(ctx context.Context, conn net.Conn) {
		c := newSyslogConn(&m.syslogOptions, p.counters, out)
		c.sender = m.senderOf(ctx, conn.RemoteAddr())
		if !m.compat {
			c.charset = p.charset
		}
		c.portHeader, c.port = m.portHeader, []byte(p.number)
		c.run(ctx, conn)
	})
}

func (m *multiportSyslogTCP) Settled(Checkpoint) {}
