package kindtest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// command is an exec source that has run to its end.
func command(t *testing.T, settings ...string) *sourcetest.Out {
	t.Helper()
	out := new(sourcetest.Out)
	run := sourcetest.Start(t, newCommand(t, settings...), out)
	if err := run.Wait(); err != nil {
		t.Fatal(err)
	}
	return out
}

func newCommand(t *testing.T, settings ...string) api.Source {
	t.Helper()
	all := map[string]string{}
	for i := 0; i < len(settings); i += 2 {
		all[settings[i]] = settings[i+1]
	}
	return sourcetest.New(t, builtIn.New, "exec", all, sourcetest.Env(t))
}

func TestExecKeepsWhatEverySourcePromises(t *testing.T) {
	tier.Medium(t)
	sourcetest.Run(t, sourcetest.Subject{
		Kind: "exec", New: builtIn.New,
		Place: func(t *testing.T) sourcetest.Place {
			path := filepath.Join(t.TempDir(), "log")
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Fatal(err)
			}
			return sourcetest.Place{
				Settings: map[string]string{"command": "tail -n +1 -F -s 0.01 " + path, "batchSize": "10", "batchTimeout": "20"},
				Feed: func(_ context.Context, _ api.Source, first, n int) error {
					f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
					if err != nil {
						return err
					}
					defer f.Close()
					for i := first; i < first+n; i++ {
						if _, err := fmt.Fprintln(f, sourcetest.Line(i)); err != nil {
							return err
						}
					}
					return nil
				},
			}
		},
	})
}

func TestExecCutsLinesAsJavaDoes(t *testing.T) {
	for text, want := range map[string][]string{
		`a\nb\r\nc\rd`:    {"a", "b", "c", "d"},
		`\n\n\r\r\n`:      {"", "", "", ""},
		`\377\376 kept\n`: {"\xff\xfe kept"},
		`no newline`:      {"no newline"},
		``:                nil,
	} {
		out := command(t, "shell", "/bin/sh -c", "command", "printf '"+text+"'")
		if got := out.Bodies(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	out := command(t, "shell", "/bin/sh -c", "command", `printf '\377\376a\0\n\0\r\0\n\0\n\001'`, "charset", "UTF-16")
	if got, want := out.Bodies(), []string{"a\x00", "", "\n\x01"}; !slices.Equal(got, want) {
		t.Errorf("UTF-16: got %q, want %q", got, want)
	}
}

func TestExecRunsAShellOnlyWhenTold(t *testing.T) {
	if got := command(t, "command", "echo  `echo  x`  'a b'").Bodies(); !slices.Equal(got, []string{"`echo x` 'a b'"}) {
		t.Errorf("without a shell: %q", got)
	}
	if got := command(t, "shell", "/bin/sh  -c", "command", "for i in `seq 3`; do echo $i; done | sort -r").Bodies(); !slices.Equal(got, []string{"3", "2", "1"}) {
		t.Errorf("with a shell: %q", got)
	}
}

func TestExecSendsFullBatchesAndTheRestAfterAWhile(t *testing.T) {
	out := new(sourcetest.Out)
	src := newCommand(t, "shell", "/bin/sh -c", "command", "seq 25; exec sleep 1000", "batchSize", "10", "batchTimeout", "50")
	run := sourcetest.Start(t, src, out)
	out.WaitRecords(t, 25)
	run.Stop()
	var sizes []int
	for _, b := range out.Batches() {
		sizes = append(sizes, len(b.Records))
	}
	if fmt.Sprint(sizes) != "[10 10 5]" {
		t.Errorf("batches of %v lines, want 10, 10 and, after a while, 5", sizes)
	}
}

// Flume loses 900 of these.
func TestExecLosesNothingToAFullChannel(t *testing.T) {
	out := new(sourcetest.Out)
	out.SetFull(true)
	src := sourcetest.New(t, builtIn.New, "exec", map[string]string{"command": "seq 1 1000"}, sourcetest.Env(t))
	run := sourcetest.Start(t, src, out)
	out.WaitBlocked(t)
	out.SetFull(false)
	if err := run.Wait(); err != nil {
		t.Fatal(err)
	}
	for i, b := range out.Bodies() {
		if b != strconv.Itoa(i+1) {
			t.Fatalf("line %d is %q", i, b)
		}
	}
	if n := out.Len(); n != 1000 {
		t.Errorf("got %d lines, want 1000", n)
	}
}

func TestExecCountsWhatItLosesWhenItIsStopped(t *testing.T) {
	tier.Long(t)
	out := new(sourcetest.Out)
	out.SetFull(true)
	env := sourcetest.Env(t)
	src := sourcetest.New(t, builtIn.New, "exec", map[string]string{"shell": "/bin/sh -c", "command": "seq 10; exec sleep 1000", "batchSize": "10"}, env)
	run := sourcetest.Start(t, src, out)
	out.WaitBlocked(t)
	run.Stop()
	if n := env.Counters.Lost.Load(); n != 10 {
		t.Errorf("counted %d lost lines, want 10", n)
	}
}

func TestExecRunsAgainWhenToldTo(t *testing.T) {
	out := new(sourcetest.Out)
	run := sourcetest.Start(t, newCommand(t, "command", "echo x", "restart", "true", "restartThrottle", "1"), out)
	out.WaitRecords(t, 3)
	run.Stop()
}

func TestExecEndsWithItsCommand(t *testing.T) {
	if got := command(t, "shell", "/bin/sh -c", "command", "echo x; echo e >&2; exit 3", "logStdErr", "true").Bodies(); !slices.Equal(got, []string{"x"}) {
		t.Errorf("got %q", got)
	}
	err := sourcetest.Start(t, newCommand(t, "command", "/no/such/command"), new(sourcetest.Out)).Wait()
	if err == nil || !strings.Contains(err.Error(), "/no/such/command") {
		t.Errorf("got %v, want an error that names the command", err)
	}
}

// Java gives a command an open pipe; some end at once when there is nothing to read.
func TestExecKeepsTheInputOfItsCommandOpen(t *testing.T) {
	out := command(t, "shell", "/bin/sh -c", "command", "timeout 0.1 cat; echo $?")
	if got := out.Bodies(); !slices.Equal(got, []string{"124"}) {
		t.Errorf("cat ended with %q, want 124: it still read when its time was over", got)
	}
}

// The shell does not pass its signal on; its children end all the same. The
// second ignores SIGTERM.
func TestExecEndsAllThatItsCommandHasStarted(t *testing.T) {
	tier.Long(t)
	for _, c := range []string{
		"sleep 1000 & echo $!; wait",
		"trap '' TERM; sleep 1000 & echo $!; while :; do wait; done",
	} {
		out := new(sourcetest.Out)
		run := sourcetest.Start(t, newCommand(t, "shell", "/bin/sh -c", "command", c, "batchSize", "1"), out)
		pid, err := strconv.Atoi(out.WaitRecords(t, 1)[0].Body)
		if err != nil {
			t.Fatal(err)
		}
		run.Stop()
		// A kill takes effect when the process is next scheduled.
		state := stateOf(pid)
		for range 5000 {
			if state = stateOf(pid); state == "" || state == "Z" {
				break
			}
			<-time.After(time.Millisecond)
		}
		if state != "" && state != "Z" {
			t.Errorf("%s: process %d goes on in state %s", c, pid, state)
		}
	}
}

// stateOf is what the kernel says a process does, or "" when there is none.
func stateOf(pid int) string {
	if syscall.Kill(pid, 0) != nil {
		return ""
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	return rest[:1]
}

func TestExecIsRefusedWhereCommandsMayNotRun(t *testing.T) {
	env := sourcetest.Env(t)
	env.AllowExec = false
	if _, err := kindtest.NewSource(builtIn.New, "exec", map[string]string{"command": "echo"}, env); err == nil || !strings.Contains(err.Error(), "--allow-exec") {
		t.Errorf("got %v", err)
	}
	env.AllowExec = true
	for key, value := range map[string]string{"command": " ", "charset": "no", "batchSize": "x"} {
		settings := map[string]string{"command": "echo"}
		settings[key] = value
		if _, err := kindtest.NewSource(builtIn.New, "exec", settings, env); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s = %q: got %v", key, value, err)
		}
	}
}

func TestExecReplacesMalformedTextWithFlumesDefects(t *testing.T) {
	for charset, want := range map[string]string{"UTF-8": "a\uFFFDb", "GBK": "a?b"} {
		env := sourcetest.Env(t)
		env.Compat = true
		out := new(sourcetest.Out)
		src := sourcetest.New(t, builtIn.New, "exec", map[string]string{"shell": "/bin/sh -c", "command": `printf 'a\377b\n'`, "charset": charset}, env)
		if err := sourcetest.Start(t, src, out).Wait(); err != nil {
			t.Fatal(err)
		}
		if got := out.Bodies(); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: got %q, want %q", charset, got, want)
		}
	}
}

func TestExecEndsABatchByItsBytes(t *testing.T) {
	tier.Medium(t)
	const line = 3 << 20
	out := new(sourcetest.Out)
	src := newCommand(t, "shell", "/bin/sh -c", "command", fmt.Sprintf("for i in 1 2 3 4 5; do head -c %d /dev/zero; echo; done", line), "batchTimeout", "600000")
	if err := sourcetest.Start(t, src, out).Wait(); err != nil {
		t.Fatal(err)
	}
	var sizes []int
	for _, b := range out.Batches() {
		sizes = append(sizes, len(b.Records))
	}
	if fmt.Sprint(sizes) != "[2 2 1]" {
		t.Errorf("batches of %v lines of 3 MiB, want 2, 2 and 1", sizes)
	}
}

func TestTheRestOfACommandsEndlessLineComesInSmallPieces(t *testing.T) {
	tier.Slow(t)
	path := filepath.Join(t.TempDir(), "a")
	kindtest.WriteEndlessLine(t, path)
	kindtest.WantsPiecesOfAnEndlessLine(t, command(t, "command", "cat "+path))
}

func TestExecJoinsLines(t *testing.T) {
	joined := []string{"shell", "/bin/sh -c", "multiline", "true", "multilinePattern", `^\s`, "multilinePatternBelong", "previous", "batchSize", "1"}
	for script, c := range map[string]struct {
		charset string
		want    []string
	}{
		`printf 'a\n b\r\n c\nd\ne\n f'`:            {"UTF-8", []string{"a\n b\n c", "d", "e\n f"}},
		`printf '\377\376a\0\n\0 \0b\0\n\0c\0\n\0'`: {"UTF-16", []string{"a\x00\n\x00 \x00b\x00", "c\x00"}},
	} {
		if got := command(t, append(joined, "command", script, "charset", c.charset)...).Bodies(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", script, got, c.want)
		}
	}
	t.Run("until the command is silent", func(t *testing.T) {
		tier.Long(t)
		var out sourcetest.Out
		sourcetest.Start(t, newCommand(t, append(joined, "command", `printf 'a\n b\nc'; exec sleep 60`, "multilineEventTimeoutSeconds", "1")...), &out)
		if got := out.WaitRecords(t, 1)[0].Body; got != "a\n b" {
			t.Errorf("got %q", got)
		}
	})
}

func TestExecMarksOnlyALineThatAKillHasCutShort(t *testing.T) {
	for end, want := range map[string]string{"exit 1": "", "kill -9 $$": "true"} {
		var out sourcetest.Out
		kindtest.Running(t, builtIn.New, "exec", &out, "shell", "/bin/sh -c", "command", `printf 'whole\nhal'; `+end)
		got := out.WaitRecords(t, 2)
		if got[0].Headers["truncated"] != "" || got[1].Body != "hal" || got[1].Headers["truncated"] != want {
			t.Errorf("%s: got %v, want truncated=%q on the last event", end, got, want)
		}
	}
}
