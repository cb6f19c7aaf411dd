package file_test

import (
	"context"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
)

func trailerSink(t *testing.T, env api.Env, dir, suffix string) api.Sink {
	t.Helper()
	s, err := file.NewLines(local.Open, env, dir, suffix, 2)
	if err != nil {
		t.Fatal(err)
	}
	file.EndFilesWith(s, "end\n")
	return s
}

func TestEachFileEndsWithItsTrailer(t *testing.T) {
	for _, suffix := range []string{"", ".tmp"} {
		w, dir := &world{}, t.TempDir()
		s := trailerSink(t, w.env(true), dir, suffix)
		deliver(t, s, "a", "b", "c")
		if got := lineFiles(t, dir); slices.Contains(got, "end") {
			t.Errorf("a trailer follows records that are not committed: %q", got)
		}
		w.commit(t, s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if got, want := lineFiles(t, dir), []string{"a", "b", "end", "c", "end"}; !slices.Equal(got, want) || len(w.state) > 0 {
			t.Errorf("in-use suffix %q: got %q, want %q; state %q", suffix, got, want, w.state)
		}
	}
}

// No batch follows the trailer, so without a commit of its own the next run would truncate it away.
func TestATrailerSurvivesACrash(t *testing.T) {
	w, dir := &world{}, t.TempDir()
	env, kept := w.env(true), make(chan struct{}, 10)
	env.Keep = func(_ context.Context, s api.State) error { w.merge(s); kept <- struct{}{}; return nil }
	s := trailerSink(t, env, dir, "")
	deliver(t, s, "a", "b", "c")
	<-kept // the two new files
	w.commit(t, s)
	<-kept
	s.(api.Abandoner).Abandon()
	if err := trailerSink(t, w.env(true), dir, "").Close(); err != nil {
		t.Fatal(err)
	}
	if got, want := lineFiles(t, dir), []string{"a", "b", "end", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
