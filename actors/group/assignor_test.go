package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func numberedTopics(partitions ...int32) (topics []Topic) {
	for i, n := range partitions {
		topics = append(topics, Topic{Name: fmt.Sprintf("t%03d", i), ID: TopicID{byte(i)}, Partitions: n})
	}
	return topics
}

func countOf(set partitionSet) (n int) {
	for _, list := range set {
		n += len(list)
	}
	return n
}

// reassign runs uniform, checks that its result is complete and balanced, and returns
// how many partitions of their subscriptions the members lost.
func reassign(t *testing.T, members []subscriber) (revoked int) {
	t.Helper()
	out, all, assigned := uniform(members), partitionSet{}, 0
	for i, m := range members {
		all, assigned = all.plus(out[m.id]), assigned+countOf(out[m.id])
		subscribed := 0
		for _, topic := range m.topics {
			subscribed += len(out[m.id][topic.ID])
			revoked += len(m.has.minus(out[m.id])[topic.ID])
			for _, other := range members {
				if len(out[other.id][topic.ID]) > 0 && countOf(out[other.id]) > countOf(out[m.id])+1 {
					t.Fatalf("%s could take a partition of %s from %s: %v", m.id, topic.Name, other.id, out)
				}
			}
		}
		if subscribed != countOf(out[m.id]) {
			t.Fatalf("%s got partitions of topics that it does not read: %v", m.id, out[m.id])
		}
		members[i].has = out[m.id]
	}
	for _, m := range members {
		for _, topic := range m.topics {
			if len(all[topic.ID]) != int(topic.Partitions) || countOf(all) != assigned {
				t.Fatalf("partitions of %s are assigned twice or not at all: %v", topic.Name, out)
			}
		}
	}
	return revoked
}

func TestWithEqualSubscriptionsOnlyANewcomersPartitionsAreRevoked(t *testing.T) {
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		topics := numberedTopics(1+rng.Int32N(60), 1+rng.Int32N(20), 1+rng.Int32N(5))
		total := int(topics[0].Partitions + topics[1].Partitions + topics[2].Partitions)
		var members []subscriber
		for step := range 30 {
			at, want := rng.IntN(len(members)+1), 0
			if len(members) > 1 && rng.IntN(3) == 0 {
				at %= len(members)
				members = slices.Delete(members, at, at+1)
			} else if members = slices.Insert(members, at, subscriber{id: fmt.Sprint(step), topics: topics}); step > 0 {
				want = total / len(members)
			}
			if got := reassign(t, members); got != want {
				t.Fatalf("seed %d, step %d: %d partitions were revoked, want %d", seed, step, got, want)
			}
		}
	}
}

func TestWithDifferentSubscriptionsNothingIsRevokedWithoutNeed(t *testing.T) {
	topics := numberedTopics(2, 2, 2)
	a, b, c := topics[0], topics[1], topics[2]
	// Giving the first unowned partitions to the first member would leave the last one short.
	members := []subscriber{
		{id: "1", topics: []Topic{a, b}, has: partitionSet{a.ID: {0}}},
		{id: "2", topics: []Topic{b, c}, has: partitionSet{c.ID: {0}}},
		{id: "3", topics: []Topic{a, c}},
	}
	if revoked := reassign(t, members); revoked != 0 {
		t.Errorf("%d partitions were revoked, though the unowned ones can even the members out", revoked)
	}
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		topics, members := numberedTopics(1+rng.Int32N(20), 1+rng.Int32N(20), 1+rng.Int32N(20), 1+rng.Int32N(20)), []subscriber(nil)
		for step := range 8 {
			some := slices.DeleteFunc(slices.Clone(topics), func(Topic) bool { return rng.IntN(2) == 0 })
			members = append(members, subscriber{id: fmt.Sprint(step), topics: some})
			reassign(t, members)
			if revoked := reassign(t, members); revoked != 0 {
				t.Fatalf("seed %d, step %d: %d partitions of a balanced group were revoked", seed, step, revoked)
			}
		}
	}
}

func BenchmarkUniformWhenOneOfAThousandJoins(b *testing.B) {
	topics := numberedTopics(slices.Repeat([]int32{100}, 100)...)
	for name, share := range map[string]int{"equal": 1, "different": 2} {
		b.Run(name, func(b *testing.B) {
			rng, members := rand.New(rand.NewPCG(1, 0)), make([]subscriber, 1000)
			for i := range members {
				members[i] = subscriber{id: fmt.Sprint(i), topics: slices.DeleteFunc(slices.Clone(topics), func(Topic) bool { return rng.IntN(share) != 0 })}
			}
			before := uniform(members[1:])
			for i := range members {
				members[i].has = before[members[i].id]
			}
			for b.Loop() {
				uniform(members)
			}
		})
	}
}
