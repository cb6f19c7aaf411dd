package cutover

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

const (
	// movedIDsMax bounds the outcomes that move in one promotion.
	movedIDsMax = 50_000
	// recentPerSeries covers the transactions that a Flink subtask has in its last savepoint.
	recentPerSeries = 4
	// The recent ids of the moving topics are required, within these bounds. Others move if there is room.
	requiredMin, requiredMax = 1000, 10_000
)

// copiedRecords says which of the source's records this cluster has.
type copiedRecords struct {
	// UntilMillis returns the time before which all writes to a topic are here, or copyWhole, or copyMissing.
	UntilMillis func(topic string) int64
	// FailedOver are the topics that became writable without a check for their last records.
	FailedOver []string
}

// Results of copiedRecords.UntilMillis.
const (
	copyWhole   int64 = math.MaxInt64
	copyMissing int64 = math.MinInt64
)

// txnPlan is what becomes of the source's ids.
type txnPlan struct {
	// Imports has the most needed outcomes first.
	Imports []coordinated.ImportedID
	// Used are the ids that are known to have written to the moving topics.
	Used []string
	// Open has the ids with an unfinished transaction, by moving topic.
	Open map[string][]string
	// Withheld has the ids whose last commit may also have records in a topic that is not here, by that topic.
	Withheld map[string][]string
	// Hidden are the moving topics that have a transactional producer whose id is not listed.
	Hidden []string
	// OverLimit counts the outcomes beyond movedIDsMax.
	OverLimit int
}

// txnCandidate is an id whose outcome may move.
type txnCandidate struct {
	*coordinated.Transaction
	used   bool // see txnPlan.Used
	recent bool // in its series
}

// Plan decides on each id.
func (s *txnSource) Plan(here copiedRecords) txnPlan {
	p := txnPlan{Open: map[string][]string{}, Withheld: map[string][]string{}, Hidden: s.hidden()}
	var candidates []txnCandidate
	var invalid []coordinated.ImportedID
	for i := range s.transactions {
		t := &s.transactions[i]
		topic := s.movingTopic(t)
		if topic != "" {
			p.Used = append(p.Used, t.ID)
		} else if !t.Finished() || !s.mayBeForgotten(t) {
			continue
		}
		switch missing := s.missingTopic(t, here); {
		case missing != "":
			p.Withheld[missing] = append(p.Withheld[missing], t.ID)
			invalid = append(invalid, importOf(t, txnimport.Invalidate))
		case t.Finished():
			candidates = append(candidates, txnCandidate{Transaction: t, used: topic != ""})
		case t.State == kmsg.TransactionStateOngoing && !slices.Contains(t.Topics, topic): // it has gone on to other topics
			invalid = append(invalid, importOf(t, txnimport.Invalidate))
		default:
			p.Open[topic] = append(p.Open[topic], t.ID)
		}
	}
	p.OverLimit = max(0, len(candidates)-movedIDsMax)
	p.Imports = append(prioritize(candidates), invalid[:min(len(invalid), movedIDsMax)]...)
	return p
}

func importOf(t *coordinated.Transaction, action txnimport.Action) coordinated.ImportedID {
	return coordinated.ImportedID{ID: t.ID, Import: txnimport.Import{Action: action, Outcome: t.Outcome}}
}

func (c txnCandidate) stored(action txnimport.Action) coordinated.ImportedID {
	id := importOf(c.Transaction, action)
	id.NoTopic = !c.used
	return id
}

// movingTopic returns one that is in t's open transaction, or else one that t has written to, or "".
func (s *txnSource) movingTopic(t *coordinated.Transaction) string {
	for _, topic := range t.Topics {
		if s.moving[topic] {
			return topic
		}
	}
	for _, w := range s.writes[t.ProducerID] {
		if s.moving[w.topic] {
			return w.topic
		}
	}
	return ""
}

// missingTopic returns one in which t's last commit may have records that are not here, or "".
func (s *txnSource) missingTopic(t *coordinated.Transaction, here copiedRecords) string {
	if !t.Committed() {
		return ""
	}
	writes := s.writes[t.ProducerID]
	for _, w := range writes {
		if w.epoch >= int32(t.Epoch) && max(t.StartedMillis, w.endedMillis) >= here.UntilMillis(w.topic) {
			return w.topic
		}
	}
	for _, topic := range here.FailedOver {
		if len(writes) == 0 && here.UntilMillis(topic) != copyWhole { // the topic may have forgotten it
			return topic
		}
	}
	return ""
}

// mayBeForgotten reports whether t may belong to the moving topics although they do not know its
// producer: it has written no records, or too long ago.
func (s *txnSource) mayBeForgotten(t *coordinated.Transaction) bool {
	wroteUnseen := s.partial && t.Committed() && t.StartedMillis > s.oldestMillis
	return len(s.writes[t.ProducerID]) == 0 && !wroteUnseen
}

// hidden leaves out the producers that are newer than the list, and those that have used up their
// epochs, and so go on with another producer id.
func (s *txnSource) hidden() []string {
	listed := map[int64]bool{}
	for _, t := range s.transactions {
		listed[t.ProducerID] = true
	}
	topics := map[string]bool{}
	for producer, writes := range s.writes {
		for _, w := range writes {
			expected := w.endedMillis > 0 && w.endedMillis < s.listedMillis && w.epoch < math.MaxInt16-1
			if s.moving[w.topic] && !listed[producer] && (expected || len(listed) == 0) {
				topics[w.topic] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(topics))
}

// prioritize keeps the history of a busy application from displacing the last commit of a quiet one.
func prioritize(candidates []txnCandidate) (imports []coordinated.ImportedID) {
	slices.SortFunc(candidates, func(a, b txnCandidate) int {
		return cmp.Or(cmp.Compare(b.StartedMillis, a.StartedMillis), cmp.Compare(b.ProducerID, a.ProducerID))
	})
	markRecent(candidates)
	for _, class := range []txnCandidate{{recent: true, used: true}, {recent: true}, {used: true}, {}} {
		for _, c := range candidates {
			switch n := len(imports); {
			case n == movedIDsMax, c.recent != class.recent, c.used != class.used:
			case n < requiredMin, c.recent && c.used && n < requiredMax:
				imports = append(imports, c.stored(txnimport.Store))
			default:
				imports = append(imports, c.stored(txnimport.StoreIfRoom))
			}
		}
	}
	return imports
}

// idSeries are ids that differ only in a final number, as Flink's PREFIX-SUBTASK-CHECKPOINT do.
type idSeries struct {
	prefix    string
	committed bool // an idle subtask follows its last commit with any number of empty transactions
}

func markRecent(newestFirst []txnCandidate) {
	seen := map[idSeries]int{}
	for i, c := range newestFirst {
		key := idSeries{strings.TrimRight(c.ID, "0123456789"), c.Committed()}
		seen[key]++
		newestFirst[i].recent = seen[key] <= recentPerSeries
	}
}
