package containerlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func javaLines(t testing.TB) *multiline.Joiner {
	settings := topologies.SettingsOf(kinds.Source, "taildir", map[string]string{kinds.MultilinePreset: "java"})
	j := multiline.New(settings)
	if err := settings.Err(); err != nil {
		t.Fatal(err)
	}
	return j
}

type group struct {
	bodies []string
	end    int
}

// groups returns what j makes of log, without ending it unless end is set.
func groups(j *Joiner, log string, end bool) (all []group) {
	defer j.Reset()
	take := func() {
		for g, ok := j.Next(); ok; g, ok = j.Next() {
			batch := record.NewSlab(0)
			j.Take(batch, g, nil)
			bodies := make([]string, batch.Len())
			for i := range bodies {
				bodies[i] = string(batch.Body(i))
			}
			all = append(all, group{bodies, g.End})
			batch.Release()
		}
	}
	offset := 0
	for line := range strings.Lines(log) {
		offset += len(line)
		j.Add([]byte(strings.TrimSuffix(line, "\n")), offset)
		take()
	}
	if end {
		j.End()
		take()
	}
	return all
}

func bodies(groups []group) (all []string) {
	for _, g := range groups {
		all = append(all, g.bodies...)
	}
	return all
}

func at(second int, entry string) string {
	return time.Unix(int64(second), 0).UTC().Format(time.RFC3339) + " " + entry + "\n"
}

func TestTracesStayWholeHoweverTheStreamsInterleaveAndWhereverReadingResumes(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	var want []string
	var entries [2][]string
	for n := range 300 {
		event := fmt.Sprint("ERROR ", n)
		if rnd.IntN(2) == 0 {
			event += "\njava.io.IOException: gone" + strings.Repeat("\n\tat a.B.c(B.java:1)", 1+rnd.IntN(4))
		}
		want = append(want, event)
		stream := []string{"stdout", "stderr"}[n%2]
		for line := range strings.SplitSeq(event, "\n") {
			if i := rnd.IntN(4 * len(line)); i < len(line) {
				entries[n%2] = append(entries[n%2], at(0, stream+" P "+line[:i]))
				line = line[i:]
			}
			entries[n%2] = append(entries[n%2], at(0, stream+" F "+line))
		}
	}
	var log string
	for len(entries[0])+len(entries[1]) > 0 {
		if i := rnd.IntN(2); len(entries[i]) > 0 {
			log, entries[i] = log+entries[i][0], entries[i][1:]
		}
	}
	j := NewJoiner(javaLines(t), Limits{BatchSize: 1, LineBytes: 1000})
	all := groups(j, log, true)
	if got := slices.Sorted(slices.Values(bodies(all))); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("the events are %q, want %q", got, want)
	}
	for i, g := range all {
		if got, want := bodies(groups(j, log[g.end:], true)), bodies(all[i+1:]); !slices.Equal(got, want) {
			t.Fatalf("from offset %d the events are %q, want %q", g.end, got, want)
		}
	}
}

func TestASilentStreamDoesNotHoldUpTheOther(t *testing.T) {
	const frame = "\tat a.B.c(B.java:1)"
	trace := at(0, "stderr F boom") + at(0, "stderr F "+frame)
	for name, c := range map[string]struct {
		log  string
		want int
	}{
		"within the timeout": {trace + at(1, "stdout F a") + at(5, "stdout F a"), 0},
		"after it":           {trace + at(1, "stdout F a") + at(6, "stdout F a"), 2},
		"a few lines":        {trace + strings.Repeat(at(0, "stdout F a"), overtakeMax), 0},
		"many lines":         {trace + strings.Repeat(at(0, "stdout F a"), overtakeMax+2), overtakeMax + 2},
	} {
		j := NewJoiner(javaLines(t), Limits{BatchSize: 10, LineBytes: 1000, Timeout: 5 * time.Second})
		got := bodies(groups(j, c.log, false))
		if len(got) != c.want || len(got) > 0 && got[0] != "boom\n"+frame {
			t.Errorf("%s: the events are %q, want %d, the trace first", name, got, c.want)
		}
	}
}

func FuzzAGroupKeepsItsLimitAndEveryLine(f *testing.F) {
	f.Add(at(0, "stdout P a")+at(0, "stderr P b")+at(0, "stdout F c")+"d\n", false)
	f.Add(at(0, "stdout F a")+strings.Repeat(at(0, "stderr F b")+at(0, "stdout F  at a.B(c)"), 4), true)
	f.Add(`{"log":"a\n","stream":"stdout","time":"2026-01-02T03:04:05Z"}`, true)
	f.Fuzz(func(t *testing.T, log string, joinLines bool) {
		var lines *multiline.Joiner
		if joinLines {
			lines = javaLines(t)
		}
		j := NewJoiner(lines, Limits{BatchSize: 3, LineBytes: 200})
		j.FitBatch(3)
		letters, end := 0, 0
		for line := range strings.Lines(log) {
			letters += bytes.Count(parse([]byte(strings.TrimSuffix(line, "\n"))).text, []byte("a"))
		}
		for _, g := range groups(j, log, true) {
			if len(g.bodies) == 0 || len(g.bodies) > 3 || g.end <= end {
				t.Fatalf("the group after offset %d is %+v, want 1 to 3 events and a later offset", end, g)
			}
			letters -= strings.Count(strings.Join(g.bodies, ""), "a")
			end = g.end
		}
		if letters != 0 || end != len(log) {
			t.Fatalf("the groups end at %d of %d, and lack %d letters", end, len(log), letters)
		}
	})
}

func TestDockersContainerKeepsItsLastKnownName(t *testing.T) {
	id := strings.Repeat("0123456789abcdef", 4)
	dir := t.TempDir()
	config := filepath.Join(dir, "config.v2.json")
	var o Origin
	for _, step := range []struct{ what, config, log, want string }{
		{"no file yet", "", "", "0123456789ab"},
		{"half written", `{"Name":"/web","Con`, "", "0123456789ab"},
		{"written", `{"Name":"/web","Config":{"Image":"nginx:1"}}`, "", "web nginx:1"},
		{"renamed", `{"Name":"/shop","Config":{"Image":"nginx:1"}}`, "", "shop nginx:1"},
		{"too large", `{"Name":"/big"}` + strings.Repeat(" ", configBytesMax), "", "shop nginx:1"},
		{"removed, and the log rotated", "", ".1", "shop nginx:1"},
	} {
		_ = os.Remove(config)
		if step.config != "" {
			if err := os.WriteFile(config, []byte(step.config), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		o.Update(filepath.Join(dir, id+"-json.log"+step.log))
		if got := strings.TrimSpace(o.name + " " + o.image); got != step.want || o.id != id {
			t.Errorf("%s: the container is %q with id %s, want %q", step.what, got, o.id, step.want)
		}
	}
}
