package site

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
)

const relayTopology = `version: 1
agents:
  relay:
    sources:
      in: {type: kafka, channels: [queue], kafka: {bootstrap.servers: "this-node:9092", topics: events,
        consumer: {group.id: relay, auto.offset.reset: earliest}}}
    channels:
      queue: {type: log}
    sinks:
      left: {type: file_roll, channel: queue, sink.directory: "%[1]s/left"}
      right: {type: file_roll, channel: queue, sink.directory: "%[1]s/right"}
    sinkgroups:
      both: {sinks: [left, right], processor: {type: load_balance, backoff: true}}
`

// disruptPause outlasts period.SinkFailures and period.RestartNotice.
const disruptPause = 12 * time.Second

// relay is an agent that fails over with its replicated channel, and whose components keep failing.
type relay struct {
	site        *site
	written     atomic.Int64
	disruptions int
}

func startRelay(s *site) workload {
	r := &relay{site: s}
	for _, sink := range []string{"left", "right"} {
		s.must("create a sink's directory", os.MkdirAll(s.path("relay", sink), 0o700))
	}
	s.cluster.must("acl", "allow", "agent-relay", "read", "--topic", "events")
	s.cluster.must("acl", "allow", "agent-relay", "read", "--group", "relay")
	s.must("deploy the relay", deploy(s, "relay", fmt.Sprintf(relayTopology, s.path("relay"))))
	producer := s.cluster.connect(s.readers.ctx, kgo.DefaultProduceTopic("events"))
	s.writers.every(2*writePause, func(round int) {
		s.check("produce an event", produce(s.ctx, producer, kgo.StringRecord(fmt.Sprint(round))))
		r.written.Add(1)
	})
	return workload{
		name:     "relay",
		probes:   []*probe{r.probe()},
		routines: []routine{{change{"disrupt the relay", r.disrupt}, disruptPause}},
		drain:    func(ctx context.Context) error { return eventually(ctx, r.verify) },
		verify:   r.verify,
	}
}

func (r *relay) probe() *probe {
	count := func() int64 { return int64(len(r.delivered())) }
	return &probe{name: "events from the relay", try: func(ctx context.Context) error { return reaches(ctx, "events", count()+1, count) }}
}

// disrupt looks at the console, crashes a component, and has a sink's destination fail. During a
// fault the agent may run nowhere; the counts of the periods show that enough attempts succeed.
func (r *relay) disrupt(*rand.Rand) error {
	r.disruptions++
	// A component that crashed more often would be crash-looping, and the sinks would forget their failures.
	victim := []string{"source/in", "channel/queue", "", "source/in", "sink/both", ""}[r.disruptions%6]
	for _, n := range r.site.cluster.serving() {
		ctx, cancel := context.WithTimeout(r.site.ctx, 2*requestMax)
		if _, err := n.api.InspectActor(ctx, "agent/relay"); err == nil {
			_, _ = n.api.Overview(ctx, admin.OverviewQuery{})
			if victim != "" {
				_ = n.api.KillActor(ctx, "agent/relay/"+victim)
			}
			_, _ = r.site.cluster.run(ctx, "chaos", "fail-sink", "agent/relay/sink/left", "--for", "3s", "--detach", "--node", n.Name(), "--server", n.Data)
		}
		cancel()
	}
	return nil
}

// delivered returns the distinct events in order. A log channel promises each at least once.
func (r *relay) delivered() (numbers []int64) {
	files, _ := filepath.Glob(r.site.path("relay", "*", "*")) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // its events are missing then
		for line := range strings.FieldsSeq(string(text)) {
			number, err := strconv.ParseInt(line, 10, 64)
			r.site.check("a line of "+file, err)
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

func (r *relay) verify(context.Context) error {
	return sameSequence("events in the relay's files", r.delivered(), upTo(r.written.Load()))
}
