package kindtest_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hostTopics are the topics as an edge host has them.
type hostTopics struct{ *broker }

func (hostTopics) AddRecords(string, int64)         {}
func (hostTopics) SetRecords(string, string, int64) {}

func (b *broker) hostMaker(topic string, sole bool) func(api.Env) (api.Sink, error) {
	return func(env api.Env) (api.Sink, error) {
		env.Sole = sole
		return kindtest.MakerOver(hostTopics{b}, "kafka", map[string]string{"kafka.bootstrap.servers": "here:1", "kafka.topic": topic})(env)
	}
}

func TestTheFirstEventsOfHostsSpreadOverThePartitions(t *testing.T) {
	tier.Medium(t)
	b := newBroker(t)
	for topic, sole := range map[string]bool{"exactly": true, "at-least": false} {
		b.grow(topic, 3, partition.Defaults())
		for range 60 { // one run in 10^10 leaves a partition out
			w := &feeding{t: t, rnd: rand.New(rand.NewPCG(1, 1)), state: api.State{}, make: b.hostMaker(topic, sole)}
			w.open()
			if !w.deliver(1) {
				t.Fatal("the delivery has failed")
			}
		}
		counts := make([]int, 3)
		for _, r := range b.read(topic) {
			counts[r.partition]++
		}
		if slices.Contains(counts, 0) {
			t.Errorf("%s once: the partitions have %v records, want some in each", topic, counts)
		}
	}
}

// A node's sink chooses partitions as hosts of earlier releases did.
func TestEventsInFlightAcrossAnUpgradeAndRestartsArriveOnce(t *testing.T) {
	tier.Medium(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	b, rnd := newBroker(t), rand.New(rand.NewPCG(seed, 0))
	for round := range 5 {
		name := fmt.Sprint("t", round)
		b.grow(name, 4, partition.Defaults())
		w := &feeding{t: t, rnd: rnd, state: api.State{}, make: b.maker(map[string]string{"kafka.topic": name})}
		run := func(end int) {
			for w.open(); w.taken < end; {
				if !w.deliver(end) {
					t.Fatal("a delivery has failed")
				}
			}
		}
		run(600) // and nothing is settled
		w.state["reach/"+name] = fmt.Appendf(nil, `{"Producer":%d,"End":650}`, b.number|1<<62)
		w.make = b.hostMaker(name, true)
		run(900)
		run(1200)
		seen := make([]int, 1200)
		for _, r := range b.read(name) {
			var n int
			if _, err := fmt.Sscan(r.value, &n); err != nil {
				t.Fatal(err)
			}
			seen[n]++
			if n < 650 && r.key == "" && r.partition != n/256 {
				t.Fatalf("event %d, which the earlier release may have sent to partition %d, is in %d", n, n/256, r.partition)
			}
		}
		if n := slices.IndexFunc(seen, func(times int) bool { return times != 1 }); n >= 0 {
			t.Fatalf("event %d is %d times in the topic", n, seen[n])
		}
	}
}

func TestADowngradeRepeatsEventsInFlightOnceAndSkipsNone(t *testing.T) {
	tier.Medium(t)
	b := newBroker(t)
	b.grow("t", 16, partition.Defaults())
	w := &feeding{t: t, rnd: rand.New(rand.NewPCG(1, 1)), state: api.State{}}
	run := func(release func(api.Env) (api.Sink, error), end int) {
		w.make = release
		for w.open(); w.taken < end; {
			if !w.deliver(end) {
				t.Fatal("a delivery has failed")
			}
		}
	}
	run(b.hostMaker("t", true), 300) // and nothing is settled
	run(b.maker(map[string]string{"kafka.topic": "t"}), 900)
	w.state["reach/t"] = fmt.Appendf(nil, `{"Producer":%d,"End":900}`, b.number|1<<62)
	run(b.hostMaker("t", true), 1200)
	seen := make([]int, 1200)
	for _, r := range b.read("t") {
		var n int
		if _, err := fmt.Sscan(r.value, &n); err != nil {
			t.Fatal(err)
		}
		seen[n]++
	}
	for n, want := range slices.Concat(slices.Repeat([]int{2}, 300), slices.Repeat([]int{1}, 900)) {
		if seen[n] != want {
			t.Fatalf("event %d is %d times in the topic, want %d", n, seen[n], want)
		}
	}
}
