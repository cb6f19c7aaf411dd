package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Reason is why a handshake failed. The values are metric labels.
type Reason string

// The reasons.
const (
	Expired       Reason = "expired"        // the client's certificate, or it is not valid yet
	Untrusted     Reason = "untrusted"      // not signed by a trusted CA, or not for clients
	Revoked       Reason = "revoked"        // it is on a revocation list
	NoCertificate Reason = "no_certificate" // although one is required
	Unmapped      Reason = "unmapped"       // no principal mapping rule matches
	Plaintext     Reason = "plaintext"      // the client does not speak TLS
	Rejected      Reason = "rejected"       // the client refused the node's certificate
	Timeout       Reason = "timeout"
	Other         Reason = "other" // no common version or cipher suite, or malformed messages
)

// hints say what an operator can do about each reason.
var hints = map[Reason]string{
	Expired:       "renew the client's certificate, or check the clocks",
	Untrusted:     "the client needs a certificate for client authentication from a CA in the node's truststore",
	Revoked:       "the client needs a new certificate",
	NoCertificate: "the client needs a keystore with a certificate from a CA in the node's truststore",
	Unmapped:      "add a rule, or DEFAULT, to ssl.principal.mapping.rules",
	Plaintext:     "this port speaks TLS: set the client's security.protocol to SSL or SASL_SSL",
	Rejected:      "the client's truststore needs the node's CA, and the node's certificate must be valid and name the host that the client dials",
	Timeout:       "the client did not finish the handshake in time",
	Other:         "the client needs TLS 1.2 or later and a cipher suite that the listener allows",
}

// Failure is a handshake that failed.
type Failure struct {
	Reason Reason
	// Subject is that of the client's certificate, if it sent one. Nobody vouches for it.
	Subject string
	err     error
}

// textMax bounds text that a client has chosen.
const textMax = 256

func shorten(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), textMax)], "")
}

func (f *Failure) Error() string { return shorten(f.err.Error()) }

// Hint says what to do.
func (f *Failure) Hint() string { return hints[f.Reason] }

// Refusal reports whether the node refused the client's identity, which is a failed login.
func (f *Failure) Refusal() bool {
	return f.Reason == Expired || f.Reason == Untrusted || f.Reason == Revoked || f.Reason == NoCertificate || f.Reason == Unmapped
}

// Handshake runs the handshake of c, within the deadlines that the caller has set, and
// returns the client's principal. An error is a *Failure, which is counted, unless the
// connection merely ended, as that of a port check does.
func (s *Server) Handshake(c *tls.Conn) (security.Principal, error) {
	var f *Failure
	switch err := c.Handshake(); {
	case errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "", err
	case err != nil:
		f = classify(err)
	default:
		state := c.ConnectionState()
		principal, err := s.Principal(state)
		if err == nil {
			return principal, nil
		}
		f = &Failure{Reason: Unmapped, Subject: subjectOf(state.PeerCertificates), err: err}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[f.Reason]++
	return "", f
}

func classify(err error) *Failure {
	f := &Failure{Reason: Other, err: err}
	var (
		unverified *tls.CertificateVerificationError
		invalid    x509.CertificateInvalidError
		header     tls.RecordHeaderError
		alert      *net.OpError
	)
	switch {
	case errors.As(err, &unverified):
		f.Reason, f.Subject = Untrusted, subjectOf(unverified.UnverifiedCertificates)
		if errors.As(err, &invalid) && invalid.Reason == x509.Expired {
			f.Reason = Expired
		} else if errors.Is(err, trust.ErrRevoked) {
			f.Reason = Revoked
		} else if weak := trust.WeakSignature(unverified.UnverifiedCertificates); weak != nil {
			f.err = weak
		}
	case errors.As(err, &header) && header.Conn != nil: // set only for the first record
		f.Reason = Plaintext
	case errors.Is(err, os.ErrDeadlineExceeded):
		f.Reason = Timeout
	case errors.As(err, &alert) && alert.Op == "remote error",
		strings.Contains(err.Error(), "bad record MAC"): // OpenSSL sends that alert unencrypted
		f.Reason = Rejected
	case strings.Contains(err.Error(), "didn't provide a certificate"): // crypto/tls has no error value for it
		f.Reason = NoCertificate
	}
	return f
}

func subjectOf(chain []*x509.Certificate) string {
	if len(chain) == 0 {
		return ""
	}
	subject, _ := distinguishedName(chain[0].RawSubject) // it only adorns a report
	return shorten(subject)
}

// failures has every reason, so that a counter exists before it first rises.
func (s *Server) failures() map[Reason]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[Reason]int64{}
	for reason := range hints {
		counts[reason] = s.failed[reason]
	}
	return counts
}
