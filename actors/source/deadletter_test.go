package source_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/source/api"
)

// While the dead-letter file cannot be written, nothing of the batch goes on. The retry neither
// forgets the rejected event nor runs an interceptor twice.
func TestABatchWaitsForItsDeadLetters(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.conf = map[string]string{
			"interceptors":            "check mark",
			"interceptors.check.type": "json",
			"interceptors.mark.type":  "expr", "interceptors.mark.filter": `body != "{}"`, "interceptors.mark.body": `body + "!"`,
		}
		refused := make(chan error, 1)
		s.play.run = func(ctx context.Context, _ api.Env, out api.Out) error {
			refused <- out.Store(ctx, channeltest.Batch(`{"a":0}`, "refused"))
			if err := out.Emit(ctx, channeltest.Batch(`{"a":1}`, "broken", "{}"), at(3)); err != nil {
				return err
			}
			return untilEnd(ctx)
		}
		dir := filepath.Join(s.Dir, "dead-letters")
		if err := os.WriteFile(dir, nil, 0o600); err != nil { // where the directory should be
			t.Fatal(err)
		}
		file := filepath.Join(dir, "r1.source.jsonl")
		c := s.fileChannel("c1", 10)
		r := s.start([]channel.Ref{c}, func(spec *source.Spec) { spec.DeadLetters = file })
		if <-refused == nil {
			t.Error("a request was acknowledged without its dead letter")
		}
		synctest.Wait()
		if held := s.Inspect(c).Held; held != 0 || s.stored("c1", "p/s") != -1 {
			t.Fatalf("%d events or the checkpoint went on before the dead letter", held)
		}
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		k := s.Sink("k1", c)
		defer k.Close()
		if got := k.TakeAll(1, 10); !slices.Equal(got, []string{`{"a":1}!`}) {
			t.Errorf("got %q", got)
		}
		s.halt(r)

		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var letter struct {
			Source, Interceptor, Code string
			Body                      []byte
		}
		if err := json.Unmarshal(text, &letter); err != nil || letter.Source != "r1" || letter.Interceptor != "check" ||
			letter.Code != "invalid_json" || string(letter.Body) != "broken" {
			t.Errorf("dead letters: %s, %v", text, err)
		}
		if got, want := r.Tally(), (source.Tally{Received: 3, Dropped: 1, DeadLettered: 1, Put: 1}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if dead, dropped := r.DeadLetters(), r.Dropped(); len(dead) != 1 || dead["interceptor check"] != 1 || len(dropped) != 1 || dropped["interceptor mark"] != 1 {
			t.Errorf("dead letters %v, dropped %v", dead, dropped)
		}
	})
}

func TestDeadLettersPassThroughRedact(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.conf = map[string]string{
			"interceptors":            "check hide",
			"interceptors.check.type": "expr", "interceptors.check.filter": `not (body contains "pin") or int(json.pin) > 0`,
			"interceptors.hide.type": "redact", "interceptors.hide.find": "email card", "interceptors.hide.fields": "pin user.password",
		}
		bodies := [][2]string{
			{`{"pin":"secret","to":"ann@example.com"}`, `{"pin":"***","to":"***"}`},
			{`{"card":"4111111111111111","Password":"cut secret`, `{"card":"***","Password":"***`},
			{`{"password":"a \"secret\"","n":1,"password":7,"m":`, `{"password":"***","n":1,"password":***,"m":`},
			{`log: {"password":{"old":"secret"},"n":1}`, `log: {"password":***`},
			{`password=my secret`, `password=***`},
		}
		s.play.run = func(ctx context.Context, _ api.Env, out api.Out) error {
			for _, body := range bodies {
				if err := out.Store(ctx, channeltest.Batch(body[0])); err != nil {
					return err
				}
			}
			return untilEnd(ctx)
		}
		file := filepath.Join(s.Dir, "dead-letters", "r1.source.jsonl")
		r := s.start([]channel.Ref{s.fileChannel("c1", 10)}, func(spec *source.Spec) { spec.DeadLetters = file })
		synctest.Wait()
		s.halt(r)
		text, err := os.ReadFile(file)
		lines := slices.Collect(bytes.Lines(text))
		if err != nil || len(lines) != len(bodies) || bytes.Contains(text, []byte("secret")) {
			t.Fatalf("dead letters: %s, %v", text, err)
		}
		for i, line := range lines {
			var letter struct{ Body []byte }
			if err := json.Unmarshal(line, &letter); err != nil || string(letter.Body) != bodies[i][1] {
				t.Errorf("got %s, %v; want %s", letter.Body, err, bodies[i][1])
			}
		}
	})
}
