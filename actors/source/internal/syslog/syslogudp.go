package syslog

import (
	"context"
	"net/netip"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// syslogUDP makes a record of each datagram.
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
		p.addLine(&b, start, end)
		if b.slab.Len() > i && u.ipHeader+u.nameHeader != "" {
			u.sender(ctx, from.Addr().Unmap()).markOne(b.slab, i)
		}
	}
	return u, nil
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
