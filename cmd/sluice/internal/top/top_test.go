//go:build long

package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

func topOverview(groups int) admin.Overview {
	o := admin.Overview{Node: "n1", Cluster: "c", Nodes: []admin.NodeState{{Name: "n1", State: "alive", Up: true, Reporting: true}, {Name: "n2"}}}
	for i := range groups {
		o.Groups = append(o.Groups, admin.GroupState{Name: fmt.Sprintf("g%03d", i), Lag: int64(i)})
	}
	return o
}

func topSelection(t *testing.T, args ...string) *selection {
	t.Helper()
	s, err := newSelection(args, "", "")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// topNames returns the groups of topOverview in a frame.
func topNames(lines []line) (names []string) {
	for _, l := range lines {
		if strings.HasPrefix(l.text, "g0") {
			names = append(names, l.text[:4])
		}
	}
	return names
}

func TestTopKeysSortAndScroll(t *testing.T) {
	o, s := topOverview(50), topSelection(t)
	for _, step := range []struct{ typed, first string }{
		{"4", "g049"}, // by lag
		{"r", "g000"},
		{"\x1b[B\x1bOB", "g002"},
		{"\x1b[A\x1b[A\x1b[A", "g000"},
		{"G", "g044"}, // the last page is full
		{"\t\x1b[Z", "g000"},
		{"sss", "g000"}, // by name
		{"r", "g049"},
	} {
		keys := make(chan string, 8)
		readKeys(t.Context(), strings.NewReader(step.typed), keys)
		for key := range keys {
			if s.press(key, 12) {
				t.Fatalf("%q quits", key)
			}
		}
		if got := topNames(screenFrame(&o, nil, s, 80, 12)); len(got) != 6 || got[0] != step.first {
			t.Fatalf("after %q the rows are %v, want 6 from %s", step.typed, got, step.first)
		}
	}
	if !s.press("q", 12) || !s.press("\x03", 12) {
		t.Error("q or Ctrl-C does not quit")
	}
}

func TestTopFitsAnyScreen(t *testing.T) {
	o := topOverview(50)
	o.Groups[49].Name = strings.Repeat("組", 300)
	for _, size := range [][2]int{{1, 1}, {10, 3}, {80, 24}, {300, 100}} {
		for s := topSelection(t); s.tab <= len(views); s.tab++ {
			lines := screenFrame(&o, errors.New("gone"), s, size[0], size[1])
			if len(lines) != size[1] || slices.ContainsFunc(lines, func(l line) bool { return terminal.Width(l.text) > size[0] }) {
				t.Errorf("view %d does not fit %v: %v", s.tab, size, lines)
			}
		}
	}
	if all := fmt.Sprint(screenFrame(&o, nil, topSelection(t), 80, 24)); !strings.Contains(all, "n2    down") || !strings.Contains(all, "more") {
		t.Errorf("many groups push the nodes off the screen: %s", all)
	}
}

func TestTopLeavesOutMinorColumnsOnANarrowScreen(t *testing.T) {
	o, s := topOverview(0), topSelection(t, "nodes")
	titles := func(width int) string { return sections(&o, s)[0].table(0, 1, width)[0].text }
	if got := titles(70); !strings.HasSuffix(got, "CLIENTS") {
		t.Errorf("70 columns: %q", got)
	}
	if got := titles(0); !strings.HasSuffix(got, "VERSION") {
		t.Errorf("no screen: %q", got)
	}
	s.orders[s.tab-1].column = len(views[s.tab-1].columns) - 1
	if got := titles(70); !strings.Contains(got, "VERSION") || terminal.Width(got) > 70 {
		t.Errorf("70 columns, sorted by version: %q", got)
	}
}

func TestTopPrintsNamesAsText(t *testing.T) {
	o := topOverview(1)
	o.Groups[0].Name = "a\x1b[2J\u009b\nb\u202e"
	for _, asJSON := range []bool{false, true} {
		var out strings.Builder
		if err := (printer{out: &out, json: asJSON, selection: topSelection(t)}).print(o, true); err != nil {
			t.Fatal(err)
		}
		if strings.ContainsAny(out.String(), "\x1b\u009b\u202e") || strings.Contains(out.String(), "\nb") {
			t.Errorf("control characters reach the terminal: %q", out.String())
		}
		var back admin.Overview
		if asJSON && (json.Unmarshal([]byte(out.String()), &back) != nil || back.Groups[0].Name != o.Groups[0].Name) {
			t.Errorf("the JSON has another name: %s", out.String())
		}
	}
}

func TestTopReconnectsButGivesUpWhenRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := []error{nil, admin.ErrUnreachable, context.DeadlineExceeded, nil, admin.ErrForbidden, nil}
		first, updates, err := watch(t.Context(), time.Second, func(context.Context) (admin.Overview, error) {
			err := answers[0]
			answers = answers[1:]
			return topOverview(1), err
		})
		if err != nil {
			t.Fatal(err)
		}
		var out, warn strings.Builder
		err = printer{out: &out, warn: &warn, json: true}.run(t.Context(), 0, first, updates)
		if frames := strings.Count(out.String(), "\n"); !errors.Is(err, admin.ErrForbidden) || frames != 2 {
			t.Errorf("got %d frames and %v, want 2 and the refusal", frames, err)
		}
		if want := "warning: no node answers; reconnecting\nreconnected\n"; warn.String() != want {
			t.Errorf("got the warnings %q, want %q", warn.String(), want)
		}
	})
}

func TestTopNamesTheColumnsThatSortKnows(t *testing.T) {
	if _, err := newSelection([]string{"topics"}, "lag", ""); err == nil || !strings.Contains(err.Error(), "topic, partitions") {
		t.Errorf("got %v, want the columns of topics", err)
	}
}

func TestTopListsWhatFailsFirstUntilAnOrderIsChosen(t *testing.T) {
	o, s := topOverview(50), topSelection(t, "groups")
	o.Groups[3].Health, o.Groups[7].Health = "error", "warning"
	if got := topNames(plainFrame(&o, s, 3, 0)); !slices.Equal(got, []string{"g003", "g007", "g049"}) {
		t.Errorf("by default the rows are %v", got)
	}
	s.press("r", 12)
	if got := topNames(plainFrame(&o, s, 4, 0)); !slices.Equal(got, []string{"g000", "g001", "g002", "g003"}) {
		t.Errorf("by rising lag the rows are %v", got)
	}
}

func TestTopWrapsAPrintedFrame(t *testing.T) {
	o := topOverview(0)
	o.Topics = []admin.TopicState{{Name: "customer-orders", Condition: admin.Condition{Reason: "12 of 12 partitions under-replicated"}}}
	lines := plainFrame(&o, topSelection(t), 0, 100)
	tooWide := slices.ContainsFunc(lines, func(l line) bool { return terminal.Width(l.text) > 100 })
	if tooWide || !strings.Contains(fmt.Sprint(lines), o.Topics[0].Reason) {
		t.Errorf("want the whole reason within 100 columns, got %v", lines)
	}
}

func TestTopShowsUnknownNumbersAsDashes(t *testing.T) {
	o := topOverview(1)
	o.Totals.LagUnknown, o.Groups[0].LagUnknown = true, true
	o.Topics = []admin.TopicState{{Name: "orders", PartitionCount: 1, Replicas: 1, SizeUnknown: true}}
	got := strings.Join(strings.Fields(fmt.Sprint(plainFrame(&o, topSelection(t), 0, 0))), " ")
	for _, want := range []string{"lag -", "orders 1 1 0 0 B - - 0", "g000 - 0 0 - -"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}
