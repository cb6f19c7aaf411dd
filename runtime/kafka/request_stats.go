package kafka

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// Every response but those of Produce and Fetch passes countResponse. Those two count by topic.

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

// count counts the outcome for each partition, also with acks=0. The partitions count
// what they accept themselves, since sinks and links write without a request.
func (p *produce) count() {
	succeeded := 0
	for i := range p.topics {
		t := &p.topics[i]
		stats := p.handler.catalog.TopicStats(t.name)
		stats.Add(topicstats.Produces, t.count)
		for _, part := range p.parts[t.first : t.first+t.count] {
			outcome := requeststats.Outcome{Code: part.code(p.request.version), Topic: t.name}
			if outcome.Code == 0 {
				succeeded++
			} else if p.request.countError(outcome, part.answer.Err) {
				stats.Add(topicstats.FailedProduces, 1)
				stats.Add(topicstats.BytesRejected, part.batchBytes)
			}
		}
	}
	p.request.stats().CountCode(0, succeeded)
}

// count counts the response. results has an element for each of the reply's partitions.
func (f *fetch) count(results []consumer.Result) {
	if f.reply.Code != 0 {
		f.request.countError(requeststats.Outcome{Code: f.reply.Code}, nil)
		return
	}
	succeeded := 1 // the response's own code
	var topic *consumer.Topic
	var stats *topicstats.Topic
	for i, p := range f.reply.Parts {
		if p.Topic != topic {
			topic, stats = p.Topic, f.handler.catalog.TopicStats(p.Topic.Name)
		}
		stats.Add(topicstats.Fetches, 1)
		switch res := &results[i]; {
		case !p.Told:
		case res.Err == nil:
			succeeded++
			if res.Size() > 0 && f.handler.leads(topic.Name, p.Index) {
				stats.AddBytesOut(p.Index, res.Size())
			} else { // reads from a follower do not move with the leader
				stats.Add(topicstats.BytesOut, res.Size())
			}
			stats.Add(topicstats.RecordsOut, res.Count())
		case f.request.countError(requeststats.Outcome{Code: codeOf(res.Err), Topic: topic.Name}, res.Err):
			stats.Add(topicstats.FailedFetches, 1)
		}
	}
	f.request.stats().CountCode(0, succeeded)
}

func (h *fetchHandler) leads(topic string, index int32) bool {
	ref, err := h.catalog.Partition(partition.ID{Topic: topic, Index: index})
	return err == nil && ref.Leading()
}

// countShareFetch counts the traffic of a response. Its error codes are counted as it is encoded.
func (h *fetchHandler) countShareFetch(resp *kmsg.ShareFetchResponse) {
	for _, t := range resp.Topics {
		topic, ok := h.image().TopicByID(t.TopicID)
		if !ok {
			continue
		}
		stats := h.catalog.TopicStats(topic.Name)
		stats.Add(topicstats.Fetches, len(t.Partitions))
		for _, p := range t.Partitions {
			stats.AddBytesOut(p.Partition, len(p.Records))
			stats.Add(topicstats.RecordsOut, recordCount(p.Records))
			if requeststats.IsRefusal(kmsg.ShareFetch, p.ErrorCode) {
				stats.Add(topicstats.FailedFetches, 1)
			}
		}
	}
}

func recordCount(batches []byte) (count int) {
	for len(batches) > 0 {
		batch, rest, err := record.Split(batches)
		if err != nil {
			break
		}
		count, batches = count+batch.Count(), rest
	}
	return count
}
