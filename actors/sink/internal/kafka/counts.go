package kafka

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// hostTopics are the Topics of an edge host, whose ledger says what each topic has acknowledged.
type hostTopics interface {
	// AddRecords counts the records of one delivery.
	AddRecords(topic string, records int64)
	// SetRecords is for a sink that stores its own totals.
	SetRecords(sink, topic string, total int64)
}

const recordsPrefix = "records/" // and a topic, in the sink's state

// countingSink is an exactly-once sink on an edge host. It commits its totals together with
// its channel, so a crash neither loses nor repeats a count.
type countingSink struct {
	*kafkaHere
	host            hostTopics
	totals, changed map[string]int64 // by topic
}

// withCounts has k report to the ledger of its host.
func withCounts(k *kafkaHere, host hostTopics) (api.Sink, error) {
	if !k.env.Sole {
		k.count = host.AddRecords
		return k, nil
	}
	s := &countingSink{k, host, map[string]int64{}, map[string]int64{}}
	for name, text := range k.env.State {
		if topic, ok := strings.CutPrefix(name, recordsPrefix); ok {
			total, err := strconv.ParseInt(string(text), 10, 64)
			if err != nil {
				k.Abandon()
				return nil, fmt.Errorf("decode the stored state of sink %s: %w", k.env.Name, err)
			}
			s.totals[topic] = total
		}
	}
	pendingCounts{s, s.totals}.Committed()
	k.count = func(topic string, records int64) {
		s.totals[topic] += records
		s.changed[topic] = s.totals[topic]
	}
	return s, nil
}

// Pending implements api.Durable.
func (s *countingSink) Pending() api.Pending {
	p := pendingCounts{s, s.changed}
	s.changed = map[string]int64{}
	return p
}

type pendingCounts struct {
	sink   *countingSink
	totals map[string]int64
}

func (p pendingCounts) Sync() (api.State, error) {
	state := api.State{}
	for topic, total := range p.totals {
		state[recordsPrefix+topic] = strconv.AppendInt(nil, total, 10)
	}
	return state, nil
}

func (p pendingCounts) Committed() {
	env := &p.sink.env
	for topic, total := range p.totals {
		p.sink.host.SetRecords(cmp.Or(env.StateID, env.Agent+"/"+env.Name), topic, total)
	}
}
