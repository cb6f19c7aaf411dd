package kindtest_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/private"
)

var refusals = []struct {
	status       int
	kind, reason string
}{
	{403, "cluster_block_exception", "blocked by: [FORBIDDEN/8/index write (api)];"},
	{403, "security_exception", "unauthorized"},
	{404, "index_not_found_exception", "no such index"},
	{400, "index_closed_exception", "closed"},
}

// refusing answers so for the indexes that have part in their name.
func refusing(part string, status int, kind, reason string) rules {
	return rules{item: func(d document) (int, string, string) {
		switch {
		case strings.Contains(d.index, part):
			return status, kind, reason
		case d.source == indexProbe:
			return 400, "mapper_parsing_exception", "failed to parse"
		}
		return 0, "", ""
	}}
}

func TestEventsForARefusedIndexAreDeadLettersUnlessAllAreRefused(t *testing.T) {
	const in2020 = "1577934245000"
	for _, r := range refusals {
		t.Run(r.kind, func(t *testing.T) {
			f := newFake(t)
			daily, tenants := newSink(t, f.URL), newSink(t, f.URL, props{"indexName": "app-%{tenant}"})
			tenants.mustDeliver(eventOf(t, "first", "tenant", "a"))
			late, other := eventOf(t, "late", "timestamp", in2020), eventOf(t, "other", "tenant", "b", "timestamp", in2020)

			f.set(refusing("", r.status, r.kind, r.reason))
			daily.mustFail(late, r.kind)
			tenants.mustFail(other, r.kind)

			f.set(refusing("2020", r.status, r.kind, r.reason))
			daily.mustDeliver(late)
			tenants.mustDeliver(other)
			mixed := batchOf(t, "late too", "fresh")
			mixed.Views[0].Slab.SetHeader(0, "timestamp", []byte(in2020))
			daily.mustDeliver(mixed)
			mustContain(t, daily.dead, "late: "+r.kind, "late too: "+r.kind)
			mustContain(t, tenants.dead, "other: "+r.kind)
			if docs, _ := f.stored(); len(docs) != 2 || len(daily.dead) != 2 {
				t.Errorf("stored %q, set aside %q", docs, daily.dead)
			}
		})
	}
}

func TestARefusalOfTheOnlyKnownIndexAsksForLaterEvents(t *testing.T) {
	f := newFake(t)
	f.set(refusing("app-a", 403, "security_exception", "unauthorized"))
	err := newSink(t, f.URL, props{"indexName": "app-%{tenant}"}).Deliver(t.Context(), eventOf(t, "first", "tenant", "a"))
	if _, ok := errors.AsType[private.Ambiguous](err); !ok {
		t.Errorf("got %v, want a refusal that other tenants' events can settle", err)
	}
}

func TestAnIndexThatIsBlockedForLackOfDiskHoldsItsEvents(t *testing.T) {
	f := newFake(t)
	f.set(refusing("2020", 429, "cluster_block_exception", "blocked by: [TOO_MANY_REQUESTS/12/disk usage exceeded flood-stage watermark];"))
	newSink(t, f.URL).mustFail(eventOf(t, "late", "timestamp", "1577934245000"), "free disk space")
}
