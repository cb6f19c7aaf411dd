package adminserver

import (
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
)

func (m meter) certificates(node string, listeners []nodestats.TLSStatus) {
	for _, l := range listeners {
		for _, s := range l.Stores {
			m.gauge(tlsExpiry, float64(s.Expires.Unix()), node, l.Listener, s.Kind)
			m.gauge(tlsReloaded, truth(s.ReloadError == ""), node, l.Listener, s.Kind)
		}
		for reason, n := range l.Failures {
			m.counter(tlsFailures, n, node, l.Listener, reason)
		}
	}
}
