package kafka

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

func wantErrorCount(t *testing.T, s *Server, api, name string, want int64) {
	t.Helper()
	var got map[string]int64
	for _, counts := range s.o.Requests.Counts() {
		if counts.API == api {
			got = counts.Errors
		}
	}
	if got[name] != want {
		t.Errorf("%s has the errors %v, want %d of %s", api, got, want, name)
	}
}

// sendUnanswered sends a request that closes its connection.
func sendUnanswered(c *asker, version int16, req kmsg.Request) {
	c.t.Helper()
	c.write(version, req)
	if _, err := c.frame(); err == nil {
		c.t.Fatalf("%s v%d was answered", kmsg.NameForKey(req.Key()), version)
	}
}

func TestEveryRefusalIsCountedAndFewAreLogged(t *testing.T) {
	var log transcript
	w := startWhole(t, func(o *Options) {
		o.Log, o.Authorizer = slog.New(slog.NewTextHandler(&log, nil)), withRules(t, o.Broker, 1)
	})
	const allowed = "shop.orders.eu"
	id, deniedID := w.topic(allowed, 1, "max.message.bytes", "200"), w.topic("denied", 1)
	large := batchOf(strings.Repeat("x", 300))
	for range 10 {
		req := produceRequest(allowed, id, 0, large)
		ask[*kmsg.ProduceResponse](w, 13, req)
		req.Acks = 0
		sendUnanswered(w.client(), 9, req)
		sendUnanswered(w.client(), 2, req)
		ask[*kmsg.FetchResponse](w, 13, fetchRequest("denied", deniedID, 0, 0))
		listOffsets(w, 0, "denied", 0, offsetLatest)
		listOffsets(w, 5, allowed, 9, offsetLatest)
	}
	wantErrorCount(t, w.Server, "Produce", "MESSAGE_TOO_LARGE", 20)
	wantErrorCount(t, w.Server, "Produce", "UNSUPPORTED_VERSION", 10)
	wantErrorCount(t, w.Server, "Fetch", "TOPIC_AUTHORIZATION_FAILED", 10)
	wantErrorCount(t, w.Server, "ListOffsets", "TOPIC_AUTHORIZATION_FAILED", 10)
	wantErrorCount(t, w.Server, "ListOffsets", "UNKNOWN_TOPIC_OR_PARTITION", 10)
	want := topicstats.Counts{topicstats.Produces: 20, topicstats.FailedProduces: 20, topicstats.BytesRejected: 20 * int64(len(large))}
	if got := w.o.Broker.Catalog.TopicStats(allowed).Counts(); got != want {
		t.Errorf("the topic's counters are %v, want %v", got, want)
	}

	log.await(t, "api=Produce error=MESSAGE_TOO_LARGE topic="+allowed+" client=test principal=User:ANONYMOUS host=127.0.0.1 reason=")
	log.await(t, "api=Fetch error=TOPIC_AUTHORIZATION_FAILED topic=denied")
	log.await(t, "api=ListOffsets error=TOPIC_AUTHORIZATION_FAILED topic=denied")
	if text := log.text.String(); strings.Count(text, "\n") != 5 {
		t.Errorf("want three refusals and two closed connections in the log:\n%s", text)
	}
}

func TestAMisroutedClientIsLoggedWithTheRemedy(t *testing.T) {
	for cluster, want := range map[string]string{
		"ours":  "expected node 7, but this is node 1; if this repeats, give each node an advertised address",
		"other": "expected cluster other, but this is ours; if this repeats, check the advertised addresses, and that all nodes have the same CLUSTER_ID",
	} {
		var log transcript
		w := startWhole(t, func(o *Options) { o.Log, o.ClusterID = slog.New(slog.NewTextHandler(&log, nil)), "ours" })
		req := versions(5)
		req.ClusterID, req.NodeID = &cluster, 7
		ask[*kmsg.ApiVersionsResponse](w, 5, req)
		wantErrorCount(t, w.Server, "ApiVersions", "REBOOTSTRAP_REQUIRED", 1)
		log.await(t, want)
	}
}

func TestTokenAndStreamsRefusalsAreCountedAndLogNoSecret(t *testing.T) {
	var log transcript
	w := startWhole(t, func(o *Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	renewed := ask[*kmsg.RenewDelegationTokenResponse](w, 2, &kmsg.RenewDelegationTokenRequest{HMAC: []byte("hunter2")})
	wantErrorCount(t, w.Server, "RenewDelegationToken", requeststats.ErrorName(renewed.ErrorCode), 1)
	log.await(t, "api=RenewDelegationToken error=DELEGATION_TOKEN_")

	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{groupTopic}}},
	}
	ask[*kmsg.StreamsGroupHeartbeatResponse](w, 0, &kmsg.StreamsGroupHeartbeatRequest{Group: "g", Topology: topology})
	wantErrorCount(t, w.Server, "StreamsGroupHeartbeat", "STREAMS_INVALID_TOPOLOGY", 1)
	log.await(t, "api=StreamsGroupHeartbeat error=STREAMS_INVALID_TOPOLOGY")
	if text := log.text.String(); strings.Contains(text, "hunter2") {
		t.Errorf("the log has the token's HMAC:\n%s", text)
	}
}

func TestFailedLoginsAreCountedAsErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		s.connect().logIn("wrong")
		raw := s.connect()
		raw.choose(0, "A")
		raw.send([]byte("\x00\x00\x00\x05wrong"))
		if _, err := raw.frame(); err == nil {
			t.Fatal("a wrong raw token was answered")
		}
		sendUnanswered(s.connect(), 1, kmsg.NewPtrMetadataRequest())
		wantErrorCount(t, s.Server, "SaslAuthenticate", "SASL_AUTHENTICATION_FAILED", 2)
		wantErrorCount(t, s.Server, "Metadata", "ILLEGAL_SASL_STATE", 1)
	})
}

func TestTrafficIsCountedByTopic(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.shareFromStart("g")
	mustProduce(w, "orders", id, 0, "a", "b")
	mustProduce(w, "orders", id, 0, "c", strings.Repeat("x", 200_000)) // large enough for sendfile
	fetched := ask[*kmsg.FetchResponse](w, 13, fetchRequest("orders", id, 0, 0))
	size := int64(len(fetched.Topics[0].Partitions[0].RecordBatches))
	stats := w.o.Broker.Catalog.TopicStats("orders")
	want := topicstats.Counts{
		topicstats.Produces: 2, topicstats.BytesIn: size, topicstats.RecordsIn: 4,
		topicstats.Fetches: 1, topicstats.BytesOut: size, topicstats.RecordsOut: 4,
	}
	if got := stats.Counts(); got != want {
		t.Errorf("after a fetch: %v, want %v", got, want)
	}

	w.shareMember("g", "m", 0)
	shared, _ := untilShared(w.client(), id, "m")
	bytes, records := size+int64(len(shared.Records)), int64(4+len(texts(t, shared.Records)))
	if got := stats.Counts(); got[topicstats.BytesOut] != bytes || got[topicstats.RecordsOut] != records {
		t.Errorf("after a share fetch: %v, want %d bytes and %d records out", got, bytes, records)
	}

	ask[*kmsg.DeleteTopicsResponse](w, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}, TimeoutMillis: 10_000})
	w.topic("orders", 1)
	if got, total := w.o.Broker.Catalog.TopicStats("orders").Counts(), w.o.Broker.Catalog.TotalStats(); got != (topicstats.Counts{}) || total[topicstats.BytesOut] != bytes {
		t.Errorf("the recreated topic has %v and the node %v, want nothing and %d bytes out", got, total, bytes)
	}
}

// countings are what the metrics add to requests for twelve partitions, by API.
func countings(t testing.TB) map[string]func() {
	w := startWhole(t)
	w.topic("orders", 1)
	counted := func(key kmsg.Key, r *request, count func()) func() {
		r.conn, r.api = &conn{server: w.Server}, w.apis[key]
		return func() {
			r.stats().CountRequest(9)
			count()
			r.stats().ObserveLatency(1e6)
		}
	}
	p := &produce{
		handler: w.handlers.produces, request: new(request),
		topics: []producedTopic{{name: "orders", count: benchPartitions}}, parts: slices.Repeat([]*producedPart{{}}, benchPartitions),
	}
	f := &fetch{handler: w.handlers.fetches, request: new(request), reply: new(consumer.Reply)}
	f.reply.Parts = slices.Repeat([]*consumer.Part{{Topic: &consumer.Topic{Name: "orders"}, Told: true}}, benchPartitions)
	results := slices.Repeat([]consumer.Result{{Records: batchOf("x")}}, benchPartitions)
	commit, committed := new(request), &kmsg.OffsetCommitResponse{Version: 9, Topics: []kmsg.OffsetCommitResponseTopic{
		{Topic: "orders", Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, benchPartitions)},
	}}
	return map[string]func(){
		"Produce":      counted(kmsg.Produce, p.request, p.count),
		"Fetch":        counted(kmsg.Fetch, f.request, func() { f.count(results) }),
		"OffsetCommit": counted(kmsg.OffsetCommit, commit, func() { commit.countResponse(committed) }),
	}
}

func TestCountingARequestDoesNotAllocate(t *testing.T) {
	for api, count := range countings(t) {
		if allocs := testing.AllocsPerRun(1000, count); allocs > 0 {
			t.Errorf("%s: %v allocations", api, allocs)
		}
	}
}

func BenchmarkCounting(b *testing.B) {
	for api, count := range countings(b) {
		b.Run(api, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				count()
			}
		})
	}
}
