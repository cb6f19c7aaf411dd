package partitionlog_test

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestOnlyAnExpiredProducerMaySkipSequences(t *testing.T) {
	s := partitionlog.New()
	s.Commit(0, numbered(from{id: 1, seq: 3}, 1, 0), 0)
	s.Commit(1, numbered(from{id: 2, txn: true}, 1, 0), 0)
	s.Commit(2, partitionlog.AppendMarker(nil, 3, 0, partitionlog.Marker{Commit: true}, 0), 0)
	s.Commit(3, numbered(from{id: 4}, 1, 0), 0)
	expired := func(last record.Offset) bool { return last < 3 }
	for name, test := range map[string]struct {
		sender from
		want   error
	}{
		"expired":               {from{id: 1, seq: 9}, nil},
		"in a later epoch":      {from{id: 1, epoch: 1, seq: 1}, nil},
		"an old duplicate":      {from{id: 1, seq: 1}, partitionlog.ErrOutOfOrder},
		"an open transaction":   {from{id: 2, seq: 9, txn: true}, partitionlog.ErrOutOfOrder},
		"only a marker is left": {from{id: 3, seq: 9, txn: true}, partitionlog.ErrUnknownProducer},
		"not expired":           {from{id: 4, seq: 9}, partitionlog.ErrOutOfOrder},
		"nothing is left":       {from{id: 5, seq: 9, txn: true}, partitionlog.ErrUnknownProducer},
	} {
		b := numbered(test.sender, 1, 0)
		_, refusal := s.Check(b, partitionlog.Client, 0)
		if got := s.CheckRelearned(b, refusal, expired); !errors.Is(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
