package syslog

import (
	"bytes"
	"context"
	"net/netip"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// syslogUDP makes a record of each datagram, or of each message in one that has several.
type syslogUDP struct {
	netio.Datagrams
	syslogOptions
	senders map[netip.Addr]sender
}

func NewUDP(s topologies.Settings, env api.Env) (api.Source, error) {
	u := &syslogUDP{Datagrams: netio.NewDatagrams(s.String("host"), s.Int("port"), env), syslogOptions: newSyslogOptions(s, env, false), senders: map[netip.Addr]sender{}}
	u.eventSize = netio.DatagramMax
	if err := s.Err(); err != nil {
		return nil, err
	}
	p := u.newParser(env.Counters)
	var b syslogBatch
	u.Begin = func(size int) *record.Slab { b = p.newBatch(size); return b.slab }
	u.Begun = func() { p.begin(&b) }
	u.Take = func(ctx context.Context, start, end int, from netip.AddrPort) {
		i := b.slab.Len()
		p.addDatagram(&b, start, end)
		for ; i < b.slab.Len() && u.ipHeader+u.nameHeader != ""; i++ {
			u.sender(ctx, from.Addr().Unmap()).markOne(b.slab, i)
		}
	}
	return u, nil
}

// addDatagram makes records of the claimed bytes [start, end).
func (p *syslogParser) addDatagram(b *syslogBatch, start, end int) {
	if p.compat {
		p.addLine(b, start, end)
		return
	}
	for start < end {
		start = end - len(bytes.TrimLeft(b.slab.Buffer()[start:end], terminators))
		rest := b.slab.Buffer()[start:end]
		length := firstOfDatagram(rest)
		p.addLine(b, start, start+len(bytes.TrimRight(rest[:length], terminators)))
		start += length
	}
}

// firstOfDatagram is the length of the first message of b with what ends it. Another one begins
// with a priority, after a newline or a NUL.
func firstOfDatagram(b []byte) int {
	for at := 1; at < len(b); at++ {
		i := bytes.IndexByte(b[at:], '<')
		if i < 0 {
			break
		}
		at += i
		if (b[at-1] == '\n' || b[at-1] == 0) && hasPriority(b[at:]) {
			return at
		}
	}
	return len(b)
}

// sender remembers the senders it has looked up.
func (u *syslogUDP) sender(ctx context.Context, ip netip.Addr) sender {
	s, known := u.senders[ip]
	if !known {
		if s = u.senderAt(ctx, ip); len(u.senders) < sendersMax {
			u.senders[ip] = s
		}
	}
	return s
}
