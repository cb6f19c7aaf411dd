package transport_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

func TestANodeClosesItsConnectionsToARevokedNodeWhicheverDialed(t *testing.T) {
	tier.Slow(t)
	for name, strict := range map[string]int32{"accepted": 1, "dialed": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var revoked atomic.Bool
			verify := func([]*x509.Certificate) error {
				if revoked.Load() {
					return errors.New("revoked")
				}
				return nil
			}
			authority := newAuthority(t)
			a, b := pair(t, &embeddedWorld{}, func(o *transport.Options) {
				o.TLS = authority.Clone()
				if o.Node == strict {
					o.Recheck = verify
					o.TLS.VerifyConnection = func(s tls.ConnectionState) error { return verify(s.PeerCertificates) }
				}
			})
			until(t, "there are direct connections", func() bool { return lined(a) && lined(b) })
			revoked.Store(true)
			a.see(t, 2, false)
			b.see(t, 1, false)
			until(t, "no connection is left", func() bool { return a.Server().NumRoutes()+b.Server().NumRoutes() == 0 && !lined(a) && !lined(b) })
		})
	}
}
