package kafka

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

const benchTopic = "shop.orders.europe.v2"

// withRules stores n ACLs, of which one lets User:ANONYMOUS use benchTopic. A third are its
// own and a third are for all users; half are prefixes, of many lengths.
func withRules(t testing.TB, b *broker.Broker, n int) *acl.Authorizer {
	rules := make([]acl.Rule, n)
	for i := range rules {
		rules[i] = acl.Rule{
			Type: acl.Topic, Name: fmt.Sprintf("%s%d", strings.Repeat("t", i%23), i), Host: "*",
			Pattern:   []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypePrefixed, kmsg.ACLResourcePatternTypeLiteral}[i%2],
			Principal: []string{string(security.Anonymous), "User:*", fmt.Sprint("User:u", i)}[i%3],
			Operation: kmsg.ACLOperationAll, Permission: kmsg.ACLPermissionTypeAllow,
		}
	}
	rules[0].Name = "shop.orders."
	for part := range slices.Chunk(rules, 1000) {
		if _, err := b.Catalog.Controller().AlterACLs(t.Context(), controller.AlterACLs{Create: part}); err != nil {
			t.Fatal(err)
		}
	}
	return acl.New(acl.Config{Enabled: true}, b.Catalog.Controller().Image)
}

func TestTheChecksOfProduceAndFetchDoNotAllocate(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.Authorizer = withRules(t, o.Broker, 10) })
	c := &conn{authorizer: w.authorizer}
	for _, body := range []kmsg.Request{kmsg.NewPtrProduceRequest(), kmsg.NewPtrFetchRequest()} {
		r := &request{conn: c, api: w.apis[body.Key()], body: body, client: client{principal: string(security.Anonymous), host: "127.0.0.1"}}
		allocs := testing.AllocsPerRun(10_000, func() { // many, since the running broker's allocations count too
			if !w.authorizer.authorize(r) || r.topicError(benchTopic) != nil || r.producedTopicError(benchTopic) != nil {
				t.Fatal("denied")
			}
		})
		if allocs != 0 || r.topicError("other") == nil {
			t.Errorf("%s: %v allocations, or another topic is allowed", r.api.name, allocs)
		}
	}
}

// BenchmarkProduceWithACLs produces to one broker through a listener without an authorizer
// and one with 10,000 ACLs, in alternating bursts. cost-% is the median of how much longer
// a burst takes with them.
func BenchmarkProduceWithACLs(b *testing.B) {
	for _, size := range []int{100, 16 << 10} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			w := startWhole(b)
			id := w.topic(benchTopic, 1, "flush", "os", "retention.bytes", "100000000") // an fsync would hide the check
			checked := New(Options{Broker: w.o.Broker, Authorizer: withRules(b, w.o.Broker, 10_000)})
			addr, err := checked.Listen("127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			defer func() { _ = checked.Close(context.Background()) }()
			req := produceRequest(benchTopic, id, 0, batchOf(strings.Repeat("x", size)))
			req.Version, req.Acks = 9, 1
			const requests = 8 // short, so that most bursts are not preempted
			frames := slices.Repeat(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1), requests)
			bursts := []func() time.Duration{burst(b, w.addr, frames, requests), burst(b, addr.String(), frames, requests)}
			compareBursts(b, bursts, requests)
			if checked.o.Denials.Count() > 0 {
				b.Fatal("requests were denied")
			}
		})
	}
}

// burst returns a function that sends frames and times their answers.
func burst(b *testing.B, addr string, frames []byte, answers int) func() time.Duration {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	in := bufio.NewReader(c)
	return func() time.Duration {
		began := time.Now()
		_, err := c.Write(frames)
		for n := 0; n < answers && err == nil; n++ {
			var size [4]byte
			if _, err = io.ReadFull(in, size[:]); err == nil {
				_, err = in.Discard(int(binary.BigEndian.Uint32(size[:])))
			}
		}
		if err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}
}

// BenchmarkProduceCheck is all that 10,000 ACLs add to a Produce request for one topic.
func BenchmarkProduceCheck(b *testing.B) {
	w := startWhole(b, func(o *Options) { o.Authorizer = withRules(b, o.Broker, 10_000) })
	r := &request{conn: &conn{authorizer: w.authorizer}, api: w.apis[produceKey], client: client{principal: string(security.Anonymous), host: "127.0.0.1"}}
	for name, check := range map[string]func(string) error{"first": r.topicError, "repeated": r.producedTopicError} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !w.authorizer.authorize(r) || check(benchTopic) != nil {
					b.Fatal("denied")
				}
			}
		})
	}
}

// compareBursts alternates between a burst without a check and one with it.
func compareBursts(b *testing.B, bursts []func() time.Duration, requests int) {
	var took [2][]float64
	var ratios []float64
	for n := 0; b.Loop(); n++ {
		for _, i := range []int{n % 2, 1 - n%2} {
			took[i] = append(took[i], float64(bursts[i]())/float64(requests))
		}
		ratios = append(ratios, took[1][n]/took[0][n])
	}
	median := func(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }
	b.ReportMetric(median(took[0]), "ns/request-without")
	b.ReportMetric(median(took[1]), "ns/request-with")
	b.ReportMetric(100*(median(ratios)-1), "cost-%")
}
