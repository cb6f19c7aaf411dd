package cutover

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

const (
	committed = kmsg.TransactionStateCompleteCommit
	ongoing   = kmsg.TransactionStateOngoing
	epoch     = 5
)

// add appends an id that is newer than all before it, with markers in topics.
func (s *txnSource) add(id string, state kmsg.TransactionState, topics ...string) *coordinated.Transaction {
	n := int64(len(s.transactions))
	outcome := txnimport.Outcome{ProducerID: n, Epoch: epoch, State: state, StartedMillis: n + 1}
	s.transactions = append(s.transactions, coordinated.Transaction{ID: id, Outcome: outcome})
	for _, topic := range topics {
		s.addProducer(topic, activeProducer{ProducerID: n, ProducerEpoch: epoch, LastTimestamp: n + 1, CurrentTxnStartOffset: -1})
	}
	return &s.transactions[n]
}

var here = copiedRecords{UntilMillis: func(topic string) int64 {
	return map[string]int64{"moving": copyWhole, "copied": copyWhole, "promoted": 2, "missing": copyMissing}[topic]
}}

func idsWith(p txnPlan, action txnimport.Action) (ids []string) {
	for _, i := range p.Imports {
		if i.Action == action {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

func wantNames(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestACommitMovesOnlyWithAllItsRecords(t *testing.T) {
	s := newTxnSource([]string{"moving"})
	s.add("forgotten", committed)
	s.add("whole", committed, "moving", "copied")
	s.add("split", committed, "moving", "missing")
	s.add("split-earlier", committed, "moving", "missing").Epoch++
	s.add("aborted", kmsg.TransactionStateCompleteAbort, "moving", "missing")
	s.add("other", committed, "copied")
	s.add("open", ongoing).Topics = []string{"missing", "moving"}
	s.add("committing", kmsg.TransactionStatePrepareCommit, "moving")
	s.add("open-elsewhere", ongoing, "moving").Topics = []string{"missing"}
	p := s.Plan(here)
	wantNames(t, "stored", idsWith(p, txnimport.Store), "aborted", "forgotten", "split-earlier", "whole")
	wantNames(t, "invalidated", idsWith(p, txnimport.Invalidate), "open-elsewhere", "split")
	wantNames(t, "withheld", p.Withheld["missing"], "split")
	wantNames(t, "open", p.Open["moving"], "committing", "open")
}

func TestARecentCommitInAHiddenTopicStays(t *testing.T) {
	s := newTxnSource([]string{"moving"})
	s.partial = true
	s.add("forgotten", committed)
	s.add("known", committed, "moving")
	s.add("elsewhere", committed)
	wantNames(t, "stored", idsWith(s.Plan(here), txnimport.Store), "forgotten", "known")
}

func TestATopicWhoseIDsAreNotListedIsNamed(t *testing.T) {
	s := newTxnSource([]string{"listed", "hidden", "idempotent"})
	s.listedMillis = 10
	s.add("a", committed, "listed", "hidden")
	s.addProducer("listed", activeProducer{ProducerID: 6, CurrentTxnStartOffset: -1, LastTimestamp: 11})
	s.addProducer("listed", activeProducer{ProducerID: 7, CurrentTxnStartOffset: -1, LastTimestamp: 1, ProducerEpoch: math.MaxInt16})
	s.addProducer("hidden", activeProducer{ProducerID: 8, CurrentTxnStartOffset: -1, LastTimestamp: 1})
	s.addProducer("idempotent", activeProducer{ProducerID: 9, CurrentTxnStartOffset: -1, CoordinatorEpoch: -1})
	wantNames(t, "hidden", s.Plan(here).Hidden, "hidden")
}

func TestTheLastCommitOfAQuietJobIsWithinTheLimit(t *testing.T) {
	s := newTxnSource([]string{"moving"})
	s.add("quiet-0-0", committed)
	for n := range movedIDsMax / 2 {
		s.add(fmt.Sprint("quiet-0-", n+1), kmsg.TransactionStateEmpty)
		s.add(fmt.Sprint("busy-0-", n), committed, "moving")
	}
	p := s.Plan(here)
	if len(p.Imports) != movedIDsMax || p.OverLimit != 1 {
		t.Errorf("%d ids move and %d stay, want %d and 1", len(p.Imports), p.OverLimit, movedIDsMax)
	}
	for _, id := range []string{"quiet-0-0", fmt.Sprint("busy-0-", movedIDsMax/2-1)} {
		if !slices.Contains(idsWith(p, txnimport.Store), id) {
			t.Errorf("%s is not among the required ids", id)
		}
	}
}

func TestACommitThatACutOverMayHaveMissedStays(t *testing.T) {
	s := newTxnSource([]string{"promoted"})
	s.add("in-time", committed, "promoted")
	s.add("late", committed, "promoted")
	s.add("forgotten", committed)
	s.add("empty", kmsg.TransactionStateEmpty)
	p := s.Plan(copiedRecords{UntilMillis: here.UntilMillis, FailedOver: []string{"copied", "missing"}})
	wantNames(t, "stored", idsWith(p, txnimport.Store), "empty", "in-time")
	wantNames(t, "withheld for late writes", p.Withheld["promoted"], "late")
	wantNames(t, "withheld for a failover", p.Withheld["missing"], "forgotten")
}
