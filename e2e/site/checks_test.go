package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestHealthIsFalseOnlyIfItWasGreenThroughoutAnOutage(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(1000+second), 0) }
	for _, c := range []struct {
		name              string
		red, waitingSince int
		unpolled          []int
		want              bool
	}{
		{name: "green throughout", waitingSince: 30, want: true},
		{name: "the outage is short", waitingSince: 31},
		{name: "red once during it", red: 45, waitingSince: 10},
		{name: "red only at its start", red: 15, waitingSince: 10, want: true},
		{name: "nobody looked for a while", waitingSince: 10, unpolled: []int{40, 41, 42, 43, 44, 45}},
	} {
		var s streak
		for second := range 61 {
			if !slices.Contains(c.unpolled, second) {
				s.observe(at(second), second != c.red)
			}
		}
		if got := s.greenWithout(at(c.waitingSince)); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestALeakGrowsAndGarbageDoesNot(t *testing.T) {
	leak, garbage, warmUp := series{noise: 5}, series{noise: 5}, series{noise: 5}
	for i := range 60 {
		leak.samples = append(leak.samples, float64(10+i+i%5))
		garbage.samples = append(garbage.samples, float64(10+i%5*50))
		warmUp.samples = append(warmUp.samples, float64(10*min(i, 15)))
	}
	if !leak.grows() || garbage.grows() || warmUp.grows() {
		t.Errorf("leak %v, garbage %v, warm-up %v; want only the leak to grow", leak.grows(), garbage.grows(), warmUp.grows())
	}
}

func TestReplicasMayDifferOnlyByCompactionAndLag(t *testing.T) {
	set := func(offset int64, key string) *kgo.Record {
		return &kgo.Record{Offset: offset, Key: []byte(key), Value: []byte("v")}
	}
	log := func(end int64, records ...*kgo.Record) served { return served{end: end, records: records} }
	whole := log(3, set(0, "a"), set(1, "b"), &kgo.Record{Offset: 2, Key: []byte("a")})
	for _, c := range []struct {
		name            string
		other           served
		compacted, same bool
	}{
		{"compacted further", log(3, set(1, "b")), true, true},
		{"behind", log(2, set(0, "a"), set(1, "b")), true, true},
		{"ahead, and compacted", log(4, set(3, "b")), true, true},
		{"missed a tombstone", log(3, set(0, "a"), set(1, "b")), true, false},
		{"lost a key", log(3), true, false},
		{"a plain log that is behind", log(1, set(0, "a")), false, true},
		{"a plain log with a gap", log(3, set(1, "b")), false, false},
	} {
		if err := sameContents([]served{whole, c.other}, c.compacted, readCommitted); (err == nil) != c.same {
			t.Errorf("%s: got %v, want the same: %v", c.name, err, c.same)
		}
	}
}

func TestAnIDNamesOneThing(t *testing.T) {
	var ids identities
	if err := errors.Join(ids.bind(1, "a"), ids.bind(2, "b"), ids.bind(1, "a")); err != nil {
		t.Error(err)
	}
	if ids.bind(1, "b") == nil {
		t.Error("id 1 names a second thing, without an error")
	}
}

func TestADeckDealsEachCardBeforeAnyAgain(t *testing.T) {
	d, rnd := deck[int]{cards: []int{1, 2, 3}}, rand.New(rand.NewPCG(1, 1))
	for range 5 {
		if round := []int{d.draw(rnd), d.draw(rnd), d.draw(rnd)}; !slices.Equal(slices.Sorted(slices.Values(round)), d.cards) {
			t.Errorf("a round is %v", round)
		}
	}
}

func TestAFiringThatSeveralNodesReportCountsOnce(t *testing.T) {
	got := countFirings([]string{"period fired: JoinTokens 7", "ready", "period fired: JoinTokens 7", "period fired: JoinTokens 9", "period fired: Purge 7"})
	if len(got) != 2 || got["JoinTokens"] != 2 || got["Purge"] != 1 {
		t.Errorf("got %v, want JoinTokens twice and Purge once", got)
	}
}

func TestARecoveryMayLoseOnlyWhatItsReportDoesNotPromise(t *testing.T) {
	id, acked := logID{"sales", 0}, time.Unix(1000, 0)
	old, late := entry{0, "", "old"}, entry{1, "", "late"}
	log := func(entries ...entry) logs { return logs{id: {entries: entries}} }
	early := report{point: acked.Add(-time.Second)}
	for _, c := range []struct {
		name   string
		report report
		got    logs
		ok     bool
	}{
		{"all is there", report{complete: true}, log(old, late), true},
		{"lost after the point", early, log(old), true},
		{"kept after the point", early, log(old, late), true},
		{"lost before the point", report{point: acked.Add(time.Second)}, log(old), false},
		{"lost below the end", report{ends: map[logID]int64{id: 2}}, log(old), false},
		{"lost after a clean stop", report{complete: true}, log(old), false},
		{"an old record is lost", early, log(late), false},
		{"the topic is lost", early, logs{}, false},
		{"repeated", early, log(old, late, entry{2, "", "late"}), false},
		{"moved", report{complete: true}, log(old, entry{2, "", "late"}), false},
	} {
		if err := c.report.checkLogs(c.got, log(old), []*write{{logID: id, entry: late, acked: acked}}); (err == nil) != c.ok {
			t.Errorf("%s: got %v, want it to pass: %v", c.name, err, c.ok)
		}
	}
}

func TestAnItemMayBeOlderOnlyIfItChangedAfterThePoint(t *testing.T) {
	changed := time.Unix(1000, 0)
	with := func(name string) items { return items{at: changed, digests: map[string]string{name: "1"}} }
	known, last := with("user deleted"), with("user created")
	before, after := report{point: changed.Add(-time.Second)}, report{point: changed.Add(time.Second)}
	if err := errors.Join(before.checkItems(known, known, last), before.checkItems(last, known, last), after.checkItems(last, known, last)); err != nil {
		t.Error(err)
	}
	if after.checkItems(known, known, last) == nil || before.checkItems(with("user other"), known, last) == nil {
		t.Error("an outdated or a foreign item passes")
	}
}

func TestTheWatchdogFailsARunThatHangsAndThenAbortsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		began := time.Now()
		record := func(what string) { got = append(got, fmt.Sprint(what, time.Since(began))) }
		w := watchdog{passed: make(chan string), fail: record, abort: func() { record("abort") }}
		time.AfterFunc(patience, func() { w.passed <- "back up" })
		w.run(t.Context())
		if want := []string{fmt.Sprint("back up", patience+stepMax), fmt.Sprint("abort", 2*patience+stepMax)}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
	if got := stepsUnderWay(); !strings.Contains(got, "\n  in site."+t.Name()+" (checks_test.go:") {
		t.Errorf("the steps under way lack this test:\n%s", got)
	}
}

// deafProducer ignores the context of a call.
type deafProducer struct{ closed <-chan struct{} }

func (p deafProducer) ProduceSync(context.Context, ...*kgo.Record) kgo.ProduceResults {
	<-p.closed
	return nil
}

func TestAWriteWithoutAnAnswerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := produce(t.Context(), deafProducer{t.Context().Done()}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}

func TestOnlyItsExitCodeAndReasonMakeARefusal(t *testing.T) {
	exit := func(code int, text string) error {
		return fmt.Errorf("%w: %s", exec.Command("sh", "-c", fmt.Sprint("exit ", code)).Run(), text)
	}
	for err, want := range map[error]bool{exit(78, "in use"): true, exit(78, "no tier"): false, exit(1, "in use"): false, context.DeadlineExceeded: false, nil: false} {
		if got := expectExit(err, exitRefused, "in use") == nil; got != want {
			t.Errorf("%v passes: %v, want %v", err, got, want)
		}
	}
}
