//go:build long

package topotest_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/match"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
)

// expect describes events by their bodies; one that starts with ~ is a regular expression.
func expect(bodies ...string) testfile.Output {
	out := testfile.Output{At: testfile.Endpoint{Kind: testfile.Sink, Agent: "a1", Name: "k1"}}
	for i, body := range bodies {
		e := testfile.Expected{Body: &testfile.Text{Value: body}}
		if pattern, ok := strings.CutPrefix(body, "~"); ok {
			e.Body = &testfile.Text{Value: pattern, Pattern: regexp.MustCompile(pattern)}
		}
		e.Pos.Line = 10 + i
		out.Events = append(out.Events, e)
	}
	return out
}

func arrived(bodies ...string) (events []match.Event) {
	for _, body := range bodies {
		events = append(events, match.Event{Body: body})
	}
	return events
}

func TestOnlyTheExpectedEventsPass(t *testing.T) {
	for _, c := range []struct {
		want, got string
		anyOrder  bool
		message   string
	}{
		{"", "", false, ""},
		{"a ~^b", "a bc", false, ""},
		{"~a ab", "ab a", true, ""}, // the pattern must leave ab to the other
		{"a b", "b a", false, "the expected events arrived in another order"},
		{"", "a", false, "expected nothing, got 1 event"},
		{"a b", "", true, "expected 2 events, got none"},
		{"a", "a a", true, "expected 1 event, got 2"},
		{"a a b", "a b b", true, "1 of 3 events differs"},
		{"a", "b", false, "the event differs"},
		{"a b", "ab bb", false, "2 of 2 events differ"},
	} {
		want := expect(strings.Fields(c.want)...)
		want.AnyOrder = c.anyOrder
		got := ""
		if m := match.Compare(want, arrived(strings.Fields(c.got)...)); m != nil {
			got = strings.TrimPrefix(m.Message, "sink a1/k1: ")
		}
		if got != c.message {
			t.Errorf("%q against %q: got %q, want %q", c.want, c.got, got, c.message)
		}
	}
}

func TestTheDiffShowsTheFieldsThatDiffer(t *testing.T) {
	want := expect("one", `~^gone\d`, `{"n":3}`)
	third := &want.Events[2]
	third.Headers = map[string]testfile.Text{"site": {Value: "berlin"}, "empty": {}}
	third.Absent, third.Topic, third.Key = []string{"debug"}, &testfile.Text{Value: "t"}, &testfile.Text{Value: "k"}
	got := arrived("one", `{"n":3}`)
	got[1].Headers, got[1].Topic = map[string]string{"site": "\x1b[2Jparis", "debug": "", "other": "x"}, "t"
	const diff = `  1 event as expected
- event 2 (line 11)
-   body: matches ^gone\d
  event 3 (line 12)
    body: '{"n":3}'
-   header empty: ""
+   header empty: (absent)
-   header site: "berlin"
+   header site: "\x1b[2Jparis"
-   header debug: (absent)
+   header debug: ""
    topic: "t"
-   key: "k"
+   key: (absent)
`
	if m := match.Compare(want, got); m == nil || m.Diff != diff {
		t.Errorf("got %+v\nwant:\n%s", m, diff)
	}
}

func TestAnUnexpectedDeadLetterShowsItsReason(t *testing.T) {
	m := match.Compare(expect(), []match.Event{{Body: "x", Code: "invalid_json", Reason: "no object"}})
	if diff := "+ arrived as event 1\n+   body: \"x\"\n+   code: \"invalid_json\"\n+   reason: \"no object\"\n"; m == nil || m.Diff != diff {
		t.Errorf("got %+v\nwant:\n%s", m, diff)
	}
}

func TestTheDiffIsBoundedAndShowsNoSecret(t *testing.T) {
	long := strings.Repeat("é", 5000)
	if diff := match.Compare(expect(long+"A"+long), arrived(long+"B"+long)).Diff; len(diff) > 600 || !strings.Contains(diff, "éAé") || !strings.Contains(diff, "éBé") {
		t.Errorf("long bodies:\n%s", diff)
	}
	if diff := match.Compare(expect("a"), arrived(slices.Repeat([]string{"a"}, 5000)...)).Diff; !strings.HasSuffix(diff, "  and 4979 more\n") {
		t.Errorf("5000 events:\n%s", diff)
	}
	if diff := match.Compare(expect("password=one"), arrived("password=hunter2")).Diff; strings.Contains(diff, "hunter2") || !strings.Contains(diff, "masked secret") {
		t.Errorf("a password:\n%s", diff)
	}
}
