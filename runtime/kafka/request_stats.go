package kafka

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// Every response but those of Produce and Fetch passes countResponse; topic_stats.go has those two.

// ListenerName is the name of the listener that s serves, such as PLAINTEXT.
func (s *Server) ListenerName() string { return s.o.listenerName() }

func (s *Server) statsOf(a *api) *requeststats.API { return s.o.Requests.API(a.key, a.name) }

func (r *request) stats() *requeststats.API { return r.conn.server.statsOf(r.api) }

// countResponse counts the error codes of resp, whose version is set.
func (r *request) countResponse(resp kmsg.Response) {
	succeeded := 0
	requeststats.EachOutcome(resp, func(o requeststats.Outcome) {
		if o.Code == 0 {
			succeeded++
		} else {
			r.countError(o, nil)
		}
	})
	r.stats().CountCode(0, succeeded)
}

// countError counts one error code of r's response, and reports whether it is a refusal
// rather than routine. cause may be nil.
func (r *request) countError(o requeststats.Outcome, cause error) (isRefusal bool) {
	r.stats().CountCode(o.Code, 1)
	if !requeststats.IsRefusal(kmsg.Key(r.key), o.Code) {
		return false
	}
	// Clients in the process report their own errors, and a session logs its failed logins.
	isLogin := r.conn.server.o.SASL != nil && (r.key == saslHandshakeKey || r.key == saslAuthenticateKey)
	if r.client.inProcess == nil && !isLogin {
		r.logRefusal(o, cause)
	}
	return true
}

func (r *request) logRefusal(o requeststats.Outcome, cause error) {
	s := r.conn.server
	if o.Topic == "" && o.TopicID != [16]byte{} {
		if t, ok := s.cluster.image().TopicByID(o.TopicID); ok {
			o.Topic = t.Name
		}
	}
	refusal := requeststats.Refusal{API: r.api.name, Code: o.Code, Host: r.client.host, Principal: r.client.principal, Topic: shortened(o.Topic)}
	suppressed, ok := s.o.Requests.Refusals.Allow(refusal, time.Now())
	if !ok {
		return
	}
	s.log.Warn("refused a request", "api", r.api.name, "error", requeststats.ErrorName(o.Code), "topic", refusal.Topic,
		"client", shortened(r.client.id), "principal", shortened(r.client.principal), "host", r.client.host,
		"reason", r.loggedReason(o, cause), "suppressed", suppressed)
}

func (r *request) loggedReason(o requeststats.Outcome, cause error) string {
	reason := o.Message
	if cause != nil {
		reason = cause.Error()
	}
	if key := kmsg.Key(r.key); key == kmsg.AlterConfigs || key == kmsg.IncrementalAlterConfigs {
		reason = "" // it may quote a secret value
	}
	return cmp.Or(reason[:min(len(reason), reasonMax)], *errorText(o.Code))
}

// countRawToken counts a SASL token outside Kafka's framing as a SaslAuthenticate request.
func (r *request) countRawToken(accepted bool) {
	r.stats().CountRequest(0)
	if accepted {
		r.stats().CountCode(0, 1)
	} else {
		r.stats().CountCode(kerr.SaslAuthenticationFailed.Code, 1)
	}
}

// countUnanswered counts a request that closed its connection before it reached a handler,
// under the code that a response would have had.
func (s *Server) countUnanswered(h header, err error) {
	if h.key < 0 || int(h.key) >= len(s.apis) || s.apis[h.key] == nil {
		return
	}
	switch a := s.apis[h.key]; {
	case errors.Is(err, errSessionOver):
		s.statsOf(a).CountCode(kerr.IllegalSaslState.Code, 1)
	case !errors.Is(err, errFrame): // the client has gone
	case h.version < a.min || h.version > a.max:
		s.statsOf(a).CountCode(kerr.UnsupportedVersion.Code, 1)
	default:
		s.statsOf(a).CountCode(kerr.InvalidRequest.Code, 1)
	}
}

// logClosed logs why a connection was closed, within the limit on lines about refusals: its
// client may reconnect and do the same at once.
func (s *Server) logClosed(message, host string, reason error) {
	refusal := requeststats.Refusal{Code: closingCode(reason), Host: host, Detail: shortened(reason.Error())}
	if suppressed, ok := s.o.Requests.Refusals.Allow(refusal, time.Now()); ok {
		s.log.Info(message, "host", host, "why", reason, "suppressed", suppressed)
	}
}

// closingCode is codeOf for an error that closes the connection.
func closingCode(err error) int16 {
	if errors.Is(err, errFrame) {
		return kerr.InvalidRequest.Code
	}
	return codeOf(err)
}
