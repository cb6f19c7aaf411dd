package admin

import "time"

// TLSStatus is the state of one listener's TLS.
type TLSStatus struct {
	Listener string     `json:"listener"` // a Kafka listener's name, "http" or "cluster"
	Stores   []TLSStore `json:"stores"`
	// Failures counts failed handshakes by reason.
	Failures map[string]int64 `json:"failures,omitempty"`
}

// TLSStore is the state of a keystore or a truststore.
type TLSStore struct {
	Kind string `json:"kind"` // keystore, truststore or crl
	// Expires is when the first of the certificates in use expires.
	Expires time.Time `json:"expires"`
	// ReloadError says why the present files are not in use.
	ReloadError string `json:"reload_error,omitempty"`
}

func (m meter) certificates(node string, listeners []TLSStatus) {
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
