package kafka

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// What building and encoding a response takes, roughly.
const (
	partitionResponseBytes = 256
	configsResponseBytes   = 32 << 10
	// unknownResponseBytes stands for a listing whose size only its maker knows.
	unknownResponseBytes = 1 << 20
	// tokenResponseBytes is the memory that describing one delegation token takes.
	tokenResponseBytes = 1 << 10
	// smallResponse is built without a reservation.
	smallResponse = 64 << 10
)

// reserveResponse waits until a request with a large response is first in its
// connection's queue and has memory for it. It returns false if the connection
// ends first. Other responses are in proportion to their requests, which are
// charged already.
func (c *conn) reserveResponse(r *request) bool {
	dropRepeats(r.body)
	n := c.server.cluster.expectedResponse(r.body)
	if n <= smallResponse {
		return true
	}
	return r.awaitTurn() && r.reserved.Wait(int64(n), c.gone)
}

// responsesShort reports whether clients with unread responses must read them
// before they are served further.
func (m *Memory) responsesShort() bool {
	pool := m.responses.Stats()
	return pool.Used >= pool.Limit
}

func (v *clusterView) expectedResponse(body kmsg.Request) int {
	switch b := body.(type) {
	case *kmsg.MetadataRequest:
		return v.partitionsDescribed(b) * partitionResponseBytes
	case *kmsg.DescribeConfigsRequest:
		return len(b.Resources) * configsResponseBytes
	case *kmsg.DescribeDelegationTokenRequest:
		if v.catalog != nil {
			return delegation.Stored(v.image()) * tokenResponseBytes
		}
	case *kmsg.OffsetFetchRequest:
		all := func(g kmsg.OffsetFetchRequestGroup) bool { return g.Topics == nil }
		if b.Version < 8 && b.Topics == nil || slices.ContainsFunc(b.Groups, all) {
			return unknownResponseBytes
		}
	case *kmsg.DescribeGroupsRequest, *kmsg.ListGroupsRequest, *kmsg.ConsumerGroupDescribeRequest,
		*kmsg.ShareGroupDescribeRequest, *kmsg.StreamsGroupDescribeRequest, *kmsg.DescribeShareGroupOffsetsRequest,
		*kmsg.DescribeTransactionsRequest, *kmsg.ListTransactionsRequest, *kmsg.DescribeProducersRequest,
		*kmsg.DescribeLogDirsRequest, *kmsg.DescribeTopicPartitionsRequest, *kmsg.ListPartitionReassignmentsRequest,
		*kmsg.ListConfigResourcesRequest, *kmsg.DescribeClientQuotasRequest, *kmsg.DescribeUserSCRAMCredentialsRequest:
		return unknownResponseBytes
	}
	return 0
}

func (v *clusterView) partitionsDescribed(req *kmsg.MetadataRequest) (n int) {
	if v.catalog == nil {
		return 0
	}
	image := v.image()
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for _, t := range image.Topics() {
			n += 1 + len(t.Partitions)
		}
	}
	for _, asked := range req.Topics {
		t, ok := image.TopicByID(asked.TopicID)
		if asked.Topic != nil {
			t, ok = image.Topic(*asked.Topic)
		}
		if ok {
			n += 1 + len(t.Partitions)
		}
	}
	return n
}

// topicKey is a topic by name or by id.
type topicKey struct {
	name string
	id   [16]byte
}

// dropRepeats keeps a small request from multiplying a large response by naming
// the same topic, group or partition again and again.
func dropRepeats(body kmsg.Request) {
	switch b := body.(type) {
	case *kmsg.DescribeConfigsRequest:
		b.Resources = distinct(b.Resources, func(r kmsg.DescribeConfigsRequestResource) [3]string {
			return [3]string{r.ResourceType.String(), r.ResourceName, strings.Join(r.ConfigNames, ",")}
		})
	case *kmsg.DescribeGroupsRequest:
		b.Groups = distinct(b.Groups, itself)
	case *kmsg.ConsumerGroupDescribeRequest:
		b.Groups = distinct(b.Groups, itself)
	case *kmsg.StreamsGroupDescribeRequest:
		b.Groups = distinct(b.Groups, itself)
	case *kmsg.ShareGroupDescribeRequest:
		b.GroupIDs = distinct(b.GroupIDs, itself)
	case *kmsg.DescribeTransactionsRequest:
		b.TransactionalIDs = distinct(b.TransactionalIDs, itself)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		b.Groups = distinct(b.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID })
	case *kmsg.DescribeProducersRequest:
		seen := seenPartitions{}
		for i := range b.Topics {
			seen.dropRepeats(topicKey{name: b.Topics[i].Topic}, &b.Topics[i].Partitions)
		}
	case *kmsg.OffsetFetchRequest:
		dropRepeatedOffsets(b)
	}
}

func dropRepeatedOffsets(b *kmsg.OffsetFetchRequest) {
	seen := seenPartitions{}
	for i := range b.Topics {
		seen.dropRepeats(topicKey{name: b.Topics[i].Topic}, &b.Topics[i].Partitions)
	}
	listings := occurrences[string]{}
	b.Groups = slices.DeleteFunc(b.Groups, func(g kmsg.OffsetFetchRequestGroup) bool {
		return g.Topics == nil && listings.add(g.Group) > repeatsKept
	})
	byGroup := map[string]seenPartitions{}
	for _, g := range b.Groups {
		if byGroup[g.Group] == nil {
			byGroup[g.Group] = seenPartitions{}
		}
		for i := range g.Topics {
			t := &g.Topics[i]
			byGroup[g.Group].dropRepeats(topicKey{t.Topic, t.TopicID}, &t.Partitions)
		}
	}
}

// repeatsKept is how often an entry may occur and be answered each time.
const repeatsKept = 4

// occurrences counts keys.
type occurrences[K comparable] map[K]int

// add returns how often key has occurred, this time included.
func (o occurrences[K]) add(key K) int {
	o[key]++
	return o[key]
}

// seenPartitions counts partitions across a request's entries: a client may give each
// partition of a topic an entry of its own.
type seenPartitions map[topicKey]occurrences[int32]

func (s seenPartitions) dropRepeats(topic topicKey, partitions *[]int32) {
	if s[topic] == nil {
		s[topic] = occurrences[int32]{}
	}
	seen := s[topic]
	*partitions = slices.DeleteFunc(*partitions, func(p int32) bool { return seen.add(p) > repeatsKept })
}

// distinct drops the entries whose key has occurred repeatsKept times before.
func distinct[T any, K comparable](list []T, key func(T) K) []T {
	return atMost(repeatsKept, list, key)
}

// atMost drops the entries whose key has occurred n times before.
func atMost[T any, K comparable](n int, list []T, key func(T) K) []T {
	if len(list) <= n {
		return list
	}
	seen := make(occurrences[K], len(list))
	return slices.DeleteFunc(list, func(e T) bool { return seen.add(key(e)) > n })
}

func itself[T any](v T) T { return v }

const (
	// fetchScarce is what is copied at once where little memory is left.
	fetchScarce = 256 << 10
	// fetchShare: one fetch copies at most this fraction of the free fetch memory.
	fetchShare = 8
	// chargedWaitMax bounds the long poll of a request that holds pool memory.
	chargedWaitMax = 5 * time.Second
)

// pollWait is how long r may wait for records if its client asks for millis.
func (r *request) pollWait(millis int32) time.Duration {
	wait := time.Duration(max(millis, 0)) * time.Millisecond
	if end := r.client.expires; !end.IsZero() { // it would get records that were written after its session
		wait = min(wait, max(time.Until(end), 0))
	}
	if r.charged > connAllowance {
		return min(wait, chargedWaitMax)
	}
	return wait
}

// reserve waits for the memory of the read, whose copies it limits to what can be
// spared. It returns false if the connection ends first.
func (f *fetch) reserve() bool {
	wanted, batch := 0, 0
	for i := range f.reply.Wants {
		if w := &f.reply.Wants[i]; w.Err == nil && !w.Elsewhere && w.From < w.Ref.HighWatermark() {
			wanted += w.MaxBytes
			batch = max(batch, w.Ref.FirstBatchBound(w.From))
		}
	}
	pool := f.handler.memory.fetch.Stats()
	limit := max(min(wanted, f.handler.maxBytes, int(pool.Limit-pool.Used)/fetchShare), fetchScarce)
	f.reply.LimitCopied(limit)
	if batch == 0 {
		return true
	}
	// Buffers are rounded up, and the first batch is whole whatever the limit.
	return f.request.reserved.Wait(int64(max(2*limit, batch)), f.request.conn.gone)
}

// reserveShare is share.Request.Reserve.
func (r *request) reserveShare(bytes int) bool {
	r.reserved.Release()
	return r.reserved.Wait(int64(bytes), r.conn.gone)
}

// answerShare answers a ShareFetch or a ShareAcknowledge, so that the records in
// it can be spilled.
func (h *fetchHandler) answerShare(r *request, resp kmsg.Response) {
	fetched, ok := resp.(*kmsg.ShareFetchResponse)
	if ok {
		h.countShareFetch(fetched)
	}
	size := int(used(resp).bytes)
	if !ok || size < takeBelow {
		r.answer(resp)
		return
	}
	reply := &shareReply{encoded: r.encode(resp, size+takeBelow)}
	r.reserved.Resize(int64(cap(reply.encoded)))
	rest := reply.encoded
	for _, t := range fetched.Topics {
		topic, _ := h.image().TopicByID(t.TopicID)
		for _, p := range t.Partitions {
			log, err := h.partition(topic, p.Partition)
			at := bytes.Index(rest, p.Records)
			if err != nil || at < 0 || len(p.Records) == 0 {
				continue
			}
			end := at + len(p.Records)
			reply.pieces = append(reply.pieces, piece{large: rest[:at]}, piece{large: rest[at:end], log: log})
			rest = rest[end:]
		}
	}
	reply.pieces = append(reply.pieces, piece{large: rest})
	r.answerLate(reply)
}

// shareReply is an encoded ShareFetch response, split where its records lie.
type shareReply struct {
	encoded []byte
	pieces  []piece
}

func (s *shareReply) write(out *output) {
	for _, p := range s.pieces {
		out.takeRecords(p.large, p.log)
	}
}

func (s *shareReply) free() { record.PutBuffer(s.encoded) }

// takeRecords is take for whole batches that can be read from log again.
func (o *output) takeRecords(b []byte, log partition.Ref) {
	o.take(b)
	if len(b) >= takeBelow && log != (partition.Ref{}) {
		o.pieces[len(o.pieces)-1].log, o.spillable = log, true
	}
}
