package netcat

import (
	"context"
	"net/netip"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// netcatUDP makes a record of each datagram as it is.
type netcatUDP struct{ netio.Datagrams }

func NewUDP(s topologies.Settings, env api.Env) (api.Source, error) {
	u := &netcatUDP{netio.NewDatagrams(s.String("bind"), s.Int("port"), env)}
	header := s.String("remoteAddressHeader")
	if header == "" && env.Compat {
		header = "null" // Flume sets it under a null key
	}
	var b *record.Slab
	u.Begin = func(size int) *record.Slab { b = record.NewSlab(size); return b }
	u.Begun = func() { b.SetTime(time.Now().UnixMilli()) }
	u.Take = func(_ context.Context, start, end int, from netip.AddrPort) {
		if start == end {
			return
		}
		b.Mark(start, end)
		if header != "" { // as Java writes it
			b.SetHeader(b.Len()-1, header, []byte("/"+netip.AddrPortFrom(from.Addr().Unmap(), from.Port()).String()))
		}
	}
	return u, s.Err()
}
