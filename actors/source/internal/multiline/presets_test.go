package multiline

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func newJoiner(values map[string]string) (*Joiner, error) {
	settings := topologies.SettingsOf(kinds.Source, "taildir", values)
	j := New(settings)
	return j, settings.Err()
}

// join returns the events of text. With resume, the pending event is taken and resumed before each line.
func join(t *testing.T, values map[string]string, text string, resume bool) (events []string) {
	j, err := newJoiner(values)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if resume && j.Pending() {
			j.Resume(slices.Clone(j.Take()))
		}
		if j.EndsBefore([]byte(line)) {
			events = append(events, string(j.Take()))
		}
		if j.Add([]byte(line)) {
			events = append(events, string(j.Take()))
		}
	}
	if j.Pending() {
		events = append(events, string(j.Take()))
	}
	return events
}

// sample reads a log whose first column has > where an event begins.
func sample(t testing.TB, language string) []string {
	data, err := os.ReadFile("testdata/" + language + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.ReplaceAll(string(data[1:len(data)-1]), "\n ", "\n"), "\n>")
}

func TestAPresetJoinsTheTracesOfItsLanguageAloneAndBesideTheOthers(t *testing.T) {
	for language := range presetsByName {
		want := sample(t, language)
		for _, preset := range []string{language, "java, python go"} {
			for _, resume := range []bool{false, true} {
				got := join(t, map[string]string{kinds.MultilinePreset: preset}, strings.Join(want, "\n"), resume)
				for i := range want {
					if i >= len(got) || got[i] != want[i] {
						t.Errorf("%s with preset %s: event %d is %q, want %q", language, preset, i, got[i:min(i+1, len(got))], want[i])
						break
					}
				}
			}
		}
	}
}

func TestATraceIsStillJoinedAfterALimitHasSplitIt(t *testing.T) {
	for preset, frame := range map[string]string{
		"java": "\n\tat a.B.c(B.java:1)", "python": "\n  File \"a.py\", line 1, in b\n    c()", "go": "\n\t/a.go:1 +0x1\nmain.b()",
	} {
		text := "ERROR" + strings.Repeat(frame, 20)
		got := join(t, map[string]string{kinds.MultilinePreset: preset, "multilineMaxLines": "15"}, text, false)
		if len(got) < 2 || len(got) > 4 {
			t.Errorf("%s: the events are %q, want 2 to 4", preset, got)
		}
	}
}

func TestAnExceptionWithoutFramesTakesALimitedNumberOfLines(t *testing.T) {
	got := join(t, map[string]string{kinds.MultilinePreset: "java"}, "java.lang.Error"+strings.Repeat("\nplain", messageLinesMax+2), false)
	if len(got) != 3 {
		t.Errorf("got %d events, want the exception and two lines", len(got))
	}
}

func TestBadPresetsAreRefused(t *testing.T) {
	for _, values := range []map[string]string{
		{kinds.MultilinePreset: "java ruby"}, {kinds.MultilinePreset: ","}, {kinds.MultilinePreset: "go", "multilinePattern": "^ "},
	} {
		if _, err := newJoiner(values); err == nil || !strings.Contains(err.Error(), kinds.MultilinePreset) {
			t.Errorf("%v: got %v, want an error that names the property", values, err)
		}
	}
	if j, _ := newJoiner(map[string]string{kinds.MultilinePreset: "go", "multiline": "false"}); j != nil {
		t.Error("multiline = false does not switch a preset off")
	}
}

func FuzzPresetsKeepEveryLineAndResumeAtAnyEvent(f *testing.F) {
	for language := range presetsByName {
		f.Add(strings.Join(sample(f, language), "\n"))
	}
	values := map[string]string{kinds.MultilinePreset: "java python go"}
	f.Fuzz(func(t *testing.T, text string) {
		events := join(t, values, text, false)
		if got := strings.Join(events, "\n"); got != text {
			t.Fatalf("the events make %q, want %q", got, text)
		}
		if rest := events[len(events)/2:]; !slices.Equal(join(t, values, strings.Join(rest, "\n"), true), rest) {
			t.Fatalf("from event %d on, the events differ from %q", len(events)/2, rest)
		}
	})
}

func TestAStreamOfCSVIsJoinedInsideQuotes(t *testing.T) {
	j := ForStream(topologies.SettingsOf(kinds.Source, "exec", map[string]string{
		"interceptors": "p", "interceptors.p.type": "parse", "interceptors.p.format": "csv", "interceptors.p.columns": "a;b",
	}))
	want := []string{"1;\"x\n2;\"\"y\"\"\nz\"", `3;5" disk`, `4;"stray`, `5;"x"`}
	var got []string
	for line := range strings.SplitSeq(strings.Join(want, "\n"), "\n") {
		if j.EndsBefore([]byte(line)) {
			got = append(got, string(j.Take()))
		}
		if j.Add([]byte(line)) {
			got = append(got, string(j.Take()))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
