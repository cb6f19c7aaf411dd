package site

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const indexTopology = `version: 1
agents:
  index:
    channels:
      in: {type: topic, topic: ordered}
    sinks:
      documents: %s
`

// testMachine is the number of the test's own address.
const testMachine = 254

// index is a search index with a document for each key of the ordered topic.
type index struct {
	*harness.Search
	rounds atomic.Int64 // acknowledged by the topic
}

func startIndex(s *site) workload {
	s.index = &index{Search: harness.NewSearch(s.t, s.cluster.machines.Addr(testMachine))}
	s.cluster.must("acl", "allow", "agent-index", "read", "--topic", "ordered")
	s.cluster.must("acl", "allow", "agent-index", "read", "--group", "*")
	s.must("deploy the index", deploy(s, "index", fmt.Sprintf(indexTopology, s.index.Sink("in", "ordered"))))
	s.readers.every(samplePause, func(int) {
		_, early := s.index.Index("ordered")
		s.check("each key reaches the index in order", early)
	})
	return workload{name: "index by key", drain: s.index.verify, verify: s.index.verify}
}

// verify waits for the last number of each key. A failover or a restore may repeat numbers, but none may have come early.
func (x *index) verify(ctx context.Context) error {
	want := map[string]int64{}
	for key := range orderedKeys {
		want[fmt.Sprint(key)] = x.rounds.Load() - 1
	}
	return eventually(ctx, func(context.Context) error {
		got, early := x.Index("ordered")
		if early == nil && !maps.Equal(got, want) {
			return fmt.Errorf("the index has %v, want %v", got, want)
		}
		return early
	})
}
