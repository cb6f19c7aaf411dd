package transport

import "testing"

func TestANetworkFaultIsNotReportedAsAWrongKey(t *testing.T) {
	for line, want := range map[string]bool{
		"rid:7 - TLS route handshake error: remote error: tls: bad certificate":                  true,
		"rid:7 - authentication error":                                                           true,
		"rid:7 - TLS route handshake error: EOF":                                                 false,
		"rid:7 - TLS route handshake error: read tcp 10.0.0.4:34628->10.0.0.2:6222: i/o timeout": false,
	} {
		if got := isRefusal(line); got != want {
			t.Errorf("%q is a refusal: %v, want %v", line, got, want)
		}
	}
}
