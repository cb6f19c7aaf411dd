package txn

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzImports(f *testing.F) {
	parse := func(b []byte) ([]txnimport.Import, error) {
		return txnimport.Decode(b, len(b)/binary.Size(txnimport.Import{}))
	}
	committed := txnimport.Outcome{ProducerID: 7, Epoch: 1, State: kmsg.TransactionStateCompleteCommit}
	seed := []txnimport.Import{{Action: txnimport.Store, Outcome: committed}, {Action: txnimport.Invalidate}}
	fuzztest.RoundTrip(f, parse, txnimport.Encode, txnimport.Encode(seed))
}
