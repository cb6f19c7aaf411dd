package cluster

import (
	"testing"

	"github.com/sluicehq/sluice/internal/load/checker"
)

// A checker that passes everything would pass everything: what was acknowledged
// and is not there is found.
func TestTheCheckerOfALoadFindsWhatIsLost(t *testing.T) {
	h := &checker.History{Writers: []*checker.Writer{{
		Sent: []checker.Sent{{Txn: 0, Offset: 0}, {Txn: 1, Offset: 1}},
		Txns: []checker.Txn{{First: 0, Records: 1, Outcome: checker.Committed}, {First: 1, Records: 1, Outcome: checker.Committed}},
	}}}
	first := checker.Entry{Offset: 0, Stamp: checker.Stamp{Writer: 0, Txn: 0, Seq: 0}, Sum: 1}
	second := checker.Entry{Offset: 1, Stamp: checker.Stamp{Writer: 0, Txn: 1, Seq: 1}, Sum: 2}
	all := []checker.Entry{first, second}
	if r := checker.Judge(h, checker.Reads{{End: 2, Stable: 2, All: all, Committed: all}}); !r.OK() {
		t.Errorf("everything is there, and the checker says\n%s", r)
	}
	if r := checker.Judge(h, checker.Reads{{End: 1, Stable: 1, All: all[:1], Committed: all[:1]}}); r.Found["C1"] == 0 {
		t.Errorf("an acknowledged record is not there, and the checker says\n%s", r)
	}
	again := second
	again.Offset = 2
	if r := checker.Judge(h, checker.Reads{{End: 3, Stable: 3, All: append(all[:2:2], again), Committed: append(all[:2:2], again)}}); r.Found["C3"] == 0 {
		t.Errorf("a record is there twice, and the checker says\n%s", r)
	}
}
