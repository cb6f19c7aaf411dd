package clientprops

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const quoteMax = 300 // characters of what a broker or its certificate says

// Explain rewords an error of franz-go that comes from TLS, SASL or ACLs as "cause; next step".
// The result wraps err. Any other error is returned as it is.
func Explain(err error) error {
	if d := diagnose(err); d != nil {
		return d
	}
	return err
}

// Explained reports whether [Explain] knows a next step for err.
func Explained(err error) bool { return diagnose(err) != nil }

// Denied reports whether err is a refusal by TLS, SASL or ACLs, which lasts until somebody
// changes a setting. A closed connection is none: a restarting broker does that too.
func Denied(err error) bool {
	d := diagnose(err)
	return d != nil && !d.guess
}

type diagnosis struct {
	cause, step string
	guess       bool
	err         error
}

func (d *diagnosis) Error() string { return strings.TrimSuffix(d.cause+"; "+d.step, "; ") }
func (d *diagnosis) Unwrap() error { return d.err }

func diagnose(err error) *diagnosis {
	if d, ok := errors.AsType[*diagnosis](err); ok || err == nil {
		return d
	}
	for _, try := range []func(error) diagnosis{diagnoseAnswer, diagnoseCertificate, diagnoseProtocol} {
		if d := try(err); d.cause != "" {
			d.err = err
			return &d
		}
	}
	return nil
}

// diagnoseAnswer knows Kafka's error codes.
func diagnoseAnswer(err error) diagnosis {
	code, _ := errors.AsType[*kerr.Error](err)
	const grant = " with sluice acl allow or kafka-acls; the broker's audit log names what was denied"
	var step string
	switch code {
	case kerr.SaslAuthenticationFailed:
		_, said, _ := strings.Cut(err.Error(), code.Error())
		if said = strings.Trim(said, ": "); said != "" {
			said = fmt.Sprintf(" %.*q", quoteMax, said)
		}
		return diagnosis{cause: "the broker refused the login: " + code.Message + said,
			step: "check the credentials in sasl.jaas.config or the JAAS file, and sasl.mechanism"}
	case kerr.UnsupportedSaslMechanism:
		step = "set sasl.mechanism to one of the listener's sasl.enabled.mechanisms"
	case kerr.IllegalSaslState:
		return diagnosis{cause: "the listener does not use SASL: " + code.Message, step: "set security.protocol to SSL or PLAINTEXT, or use the SASL listener's port"}
	case kerr.TopicAuthorizationFailed:
		step = "grant this client's principal the operation on the topic" + grant
	case kerr.GroupAuthorizationFailed:
		step = "grant this client's principal the operation on the group" + grant
	case kerr.TransactionalIDAuthorizationFailed:
		step = "grant this client's principal Write on the transactional ID" + grant
	case kerr.ClusterAuthorizationFailed:
		step = "grant this client's principal the operation on the cluster (for a producer: Write on its topic)" + grant
	default:
		return diagnosis{}
	}
	return diagnosis{cause: code.Message, step: step}
}

// diagnoseCertificate knows what either side has against the other's certificate.
func diagnoseCertificate(err error) diagnosis {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return diagnosis{cause: "the broker's certificate is signed by an unknown authority", step: "set ssl.truststore.location to a file with its CA"}
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return diagnosis{cause: fmt.Sprintf("the broker's certificate is for another host: %.*q", quoteMax, e.Error()),
			step: "connect by a name that it has, or reissue it with this one"}
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok {
		return diagnosis{cause: fmt.Sprintf("the broker's certificate is invalid: %.*q", quoteMax, e.Error()), step: "renew it, or check this machine's clock"}
	}
	alert, ok := errors.AsType[*net.OpError](err)
	switch {
	case !ok || alert.Op != "remote error": // how crypto/tls reports an alert
		return diagnosis{}
	case strings.Contains(alert.Err.Error(), "certificate"):
		return diagnosis{cause: "the broker wants a client certificate that it trusts (" + alert.Err.Error() + ")",
			step: "set ssl.keystore.location to a valid one from a CA in the broker's truststore"}
	}
	return diagnosis{cause: "the broker refused the TLS handshake (" + alert.Err.Error() + ")",
		step: "check ssl.enabled.protocols and ssl.cipher.suites, and whether it needs ssl.keystore.location"}
}

// diagnoseProtocol knows how a listener of another security protocol reacts. franz-go
// tells these cases apart only in its texts.
func diagnoseProtocol(err error) diagnosis {
	const noTLS = "if the listener has no TLS, set security.protocol to PLAINTEXT or SASL_PLAINTEXT"
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
	switch text := err.Error(); {
	case plain:
		return diagnosis{cause: "the answer to the TLS handshake is not TLS", step: noTLS}
	case strings.Contains(text, "tls alert record"):
		return diagnosis{cause: "the listener speaks TLS", step: "set security.protocol to SSL or SASL_SSL"}
	case closed && strings.Contains(text, "SASL"):
		return diagnosis{cause: "the broker closed the connection at the first request", guess: true,
			step: "if the listener requires SASL, set security.protocol to SASL_SSL or SASL_PLAINTEXT, with sasl.mechanism and sasl.jaas.config"}
	case closed && strings.Contains(text, "after a dial"), strings.Contains(text, "unable to dial: read") && strings.Contains(text, "reset by peer"):
		return diagnosis{cause: "the broker closed the connection in the TLS handshake", step: noTLS, guess: true}
	case closed:
		return diagnosis{cause: "the broker closed the connection at once", guess: true,
			step: "if the listener speaks TLS, set security.protocol to SSL or SASL_SSL, and ssl.keystore.location if it wants a client certificate"}
	}
	return diagnosis{}
}
