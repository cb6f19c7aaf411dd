package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
)

func TestASinksReasonNamesItsStalledTablesAndEachCauseOnce(t *testing.T) {
	now := time.Unix(1e9, 0)
	stalled := func(name, cause string, age time.Duration) tablestatus.Status {
		return tablestatus.Status{Table: name, Cause: cause, Oldest: now.Add(-age), Since: now.Add(-time.Second)}
	}
	for name, c := range map[string]struct {
		before Part
		tables []tablestatus.Status
		state  State
		reason string
	}{
		"waiting for the next commit": {Part{State: Running}, []tablestatus.Status{stalled("a", "", time.Minute)}, Running, ""},
		"a warning": {Part{State: Running, Reason: "1 dead letter"}, []tablestatus.Status{{Table: "a", Warning: "rolled back"}},
			Running, "1 dead letter; table a: rolled back"},
		"a stall": {Part{State: Running}, []tablestatus.Status{stalled("a", "down", time.Minute), {Table: "b", Warning: "rolled back"}},
			Backoff, "table a cannot commit (oldest uncommitted record: 1m0s): down"},
		"the sink says so too": {Part{State: Backoff, Reason: "commit a: down"}, []tablestatus.Status{stalled("a", "down", time.Second), stalled("b", "down", time.Hour)},
			Backoff, "tables a, b cannot commit (oldest uncommitted record: 1h0m0s): down"},
		"it names an earlier attempt": {Part{State: Backoff, Reason: "commit: table a: write 1.parquet"}, []tablestatus.Status{{Table: "a", Cause: "write 2.parquet"}},
			Backoff, "table a cannot commit: write 2.parquet"},
		"its restart fails alike": {Part{State: Backoff, Reason: "start: get a token: refused"}, []tablestatus.Status{{Table: "a", Cause: "load: refused"}},
			Backoff, "table a cannot commit: load: refused"},
		"it fails for another reason too": {Part{State: Failed, Reason: "disk full"}, []tablestatus.Status{{Table: "a", Cause: "down"}},
			Failed, "table a cannot commit: down; disk full"},
		"many causes": {Part{State: Starting}, []tablestatus.Status{{Table: "a", Cause: "1"}, {Table: "b", Cause: "2"}, {Table: "c", Cause: "3"}, {Table: "d", Cause: "4"}},
			Starting, "table a cannot commit: 1; table b cannot commit: 2; table c cannot commit: 3; and 1 more; see sluice topology describe"},
	} {
		k := SinkStatus{Part: c.before}
		k.showTables(c.tables, now)
		if k.State != c.state || k.Reason != c.reason || len(k.Tables) != len(c.tables) {
			t.Errorf("%s: got %s, %q and %d tables; want %s, %q and %d", name, k.State, k.Reason, len(k.Tables), c.state, c.reason, len(c.tables))
		}
	}
}

func TestATablesCauseShowsNoPassword(t *testing.T) {
	var k SinkStatus
	k.showTables([]tablestatus.Status{{Table: "a", Cause: "get https://me:hunter2@catalog.example/v1: refused"}}, time.Now())
	if said := k.Reason + k.Tables[0].Cause; strings.Contains(said, "hunter2") {
		t.Errorf("the status says %q", said)
	}
}
