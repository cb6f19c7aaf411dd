package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// edgeCase is a request with a field that is null, empty, zero, negative or repeated, and
// what Apache Kafka answers.
type edgeCase struct {
	name    string
	version int16
	setup   func(*scene) // may be nil
	request func(*scene) kmsg.Request
	want    *kerr.Error // the only error code in the response, if any
	// shows is a part of the response as JSON. It occurs times times, or once if that is 0.
	shows string
	times int
	hides string // is no part of it
	acls  bool   // the case needs an authorizer
}

func edgeCases() []edgeCase {
	return slices.Concat(metadataEdges(), topicEdges(), recordEdges(), groupEdges(), offsetEdges(), shareEdges(), txnEdges(), clusterEdges())
}

func TestNullEmptyAndZeroMeanWhatTheyMeanToKafka(t *testing.T) {
	t.Run("without ACLs", func(t *testing.T) {
		w := startWhole(t, func(o *Options) { o.AutoCreateTopics = true })
		dial := func(t *testing.T) *asker { return dialAsker(t, w.addr) }
		runEdgeCases(t, &aclBroker{dialAdmin: dial, dialUser: dial}, false)
	})
	t.Run("with ACLs", func(t *testing.T) { runEdgeCases(t, startWithACLs(t), true) })
}

func TestApacheKafkaAnswersTheEdgeCasesAlike(t *testing.T) {
	tier.Full(t)
	kafka := peers.Start(t, "kafka")
	dial := func(t *testing.T) *asker { return dialAsker(t, kafka.Values["plaintext"]) }
	runEdgeCases(t, &aclBroker{dialAdmin: dial, dialUser: dial, apache: true}, true)
}

func runEdgeCases(t *testing.T, b *aclBroker, acls bool) {
	for _, c := range edgeCases() {
		if c.acls && !acls {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			s := b.scene(t)
			if c.setup != nil {
				c.setup(s)
			}
			resp := on[kmsg.Response](s.admin, c.version, c.request(s))
			s.wantCodes("the response", resp, c.want)
			text := dump(resp)
			if n, want := strings.Count(text, c.shows), max(c.times, 1); c.shows != "" && n != want {
				t.Errorf("the response has %s %d times, want %d: %s", c.shows, n, want, text)
			}
			if c.hides != "" && strings.Contains(text, c.hides) {
				t.Errorf("the response has %s: %s", c.hides, text)
			}
		})
	}
}

// edited is the request that base makes, after edit.
func edited[Q, B kmsg.Request](base func(*scene) B, edit func(Q)) func(*scene) kmsg.Request {
	return func(s *scene) kmsg.Request {
		req := any(base(s)).(Q)
		edit(req)
		return req
	}
}

func TestATopicNamedTwiceIsCreatedAutomatically(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.AutoCreateTopics = true })
	if resp := ask[*kmsg.MetadataResponse](w, 3, metadataRequest("orders", "orders")); len(resp.Topics) != 1 || errorCodes(resp) != nil {
		t.Errorf("want the new topic once: %s", dump(resp))
	}
}

func TestTheZeroTopicIDIsUnknownToAClientWithoutACLs(t *testing.T) {
	s := startWithACLs(t).scene(t)
	s.withCoordinator()
	s.grant(groupACL(kmsg.ACLOperationRead))
	s.wantCodes("OffsetCommit", on[kmsg.Response](s.user, 10, s.commitOffset(1)), kerr.UnknownTopicID)
	s.wantCodes("OffsetFetch", on[kmsg.Response](s.user, 10, s.offsets()), kerr.UnknownTopicID)
}
