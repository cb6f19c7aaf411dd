package source_test

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/api"
)

func TestAnInterceptorFailsByTheShareOfItsRecentEvents(t *testing.T) {
	// flow is a batch, and then a pause, so many times.
	type flow struct {
		times            int
		events, rejected int64
		pause            time.Duration
	}
	for name, c := range map[string]struct {
		flows []flow
		want  bool
	}{
		"an odd line in a busy source":   {[]flow{{60, 100, 1, time.Second}}, false},
		"a stack trace in a busy source": {[]flow{{60, 100, 0, time.Second}, {1, 40, 40, 0}}, false},
		"an odd line in a quiet source":  {[]flow{{30, 1, 0, time.Hour}, {1, 1, 1, 0}}, false},
		"the first lines are odd":        {[]flow{{2, 1, 1, 0}}, false},
		"a year of good lines, then bad": {[]flow{{365, 1e6, 0, 24 * time.Hour}, {60, 100, 0, time.Second}, {4, 100, 100, time.Second}}, true},
		"a line an hour stops parsing":   {[]flow{{30, 1, 0, time.Hour}, {3, 1, 1, time.Hour}}, true},
		"a bad batch in the night":       {[]flow{{1, 1000, 1000, 12 * time.Hour}}, true},
		"a bad batch a day ago":          {[]flow{{1, 1000, 1000, 24 * time.Hour}}, false},
		"a busy source recovers":         {[]flow{{3600, 100, 100, time.Second}, {10, 100, 0, time.Second}}, false},
		"a quiet source recovers":        {[]flow{{1, 1000, 1000, time.Minute}, {8, 1, 0, time.Minute}}, false},
		"a good batch follows at once":   {[]flow{{1, 100, 100, 0}, {1, 100, 0, 10 * time.Second}}, false},
	} {
		var w source.RejectionWindow
		now := time.Unix(1e9, 0)
		for _, f := range c.flows {
			for range f.times {
				w.Step(now, f.events, f.rejected)
				now = now.Add(f.pause)
			}
		}
		if got := w.Report(now); got.Failing != c.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// intercepting starts a source that stores the bodies in one batch, and waits until it has.
func (s *stage) intercepting(conf map[string]string, c channel.Ref, bodies ...string) source.Ref {
	s.conf = conf
	s.play.run = func(ctx context.Context, _ api.Env, out api.Out) error {
		if len(bodies) > 0 {
			if err := out.Store(ctx, channeltest.Batch(bodies...)); err != nil {
				return err
			}
		}
		return untilEnd(ctx)
	}
	r := s.start([]channel.Ref{c}, func(spec *source.Spec) { spec.DeadLetters = s.lettersFile() })
	synctest.Wait()
	return r
}

func (s *stage) lettersFile() string { return filepath.Join(s.Dir, "dead-letters", "r1.source.jsonl") }

func TestRejectedEventsCountWhateverBecomesOfThem(t *testing.T) {
	for _, c := range []struct {
		chain string
		want  bool
	}{
		{"i=parse,format:nginx", true},
		{"i=parse,format:nginx,onInvalid:drop", true},
		{"i=parse,format:nginx,onInvalid:deadletter", true},
		{"i=json,onInvalid:keep", true},
		{"i=expr,filter:int(body)>0,onError:drop", true},
		{"i=redact,fields:pin", true},
		{"i=expr,filter:false", false},
		{"wrap=expr,body:'{}' i=json,headers.a:optional", false},
	} {
		onStage(t, func(t *testing.T, s *stage) {
			r := s.intercepting(chainOf(c.chain), s.fileChannel("c1", 10), "a", "b", "c")
			failing := func(r source.Rejections) bool { return r.Interceptor == "i" && r.Rejected == 3 && r.Failing }
			if got := r.Rejections(); slices.ContainsFunc(got, failing) != c.want {
				t.Errorf("%s: got %+v", c.chain, got)
			}
			s.halt(r)
		})
	}
}
