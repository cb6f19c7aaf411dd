package taildir_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func joining(more ...string) []string {
	return append([]string{"multiline", "true", "multilinePattern", `^\s`, "multilinePatternBelong", "previous", "multilineEventTimeoutSeconds", "0"}, more...)
}

// crash stops the source with only its first n batches stored, and returns their bodies.
func (tl *tail) crash(n int) (kept []string) {
	tl.run.Stop()
	if tl.env.Checkpoints == nil {
		tl.env.Checkpoints = map[string][]api.Checkpoint{}
	}
	for _, b := range tl.out.Batches()[:n] {
		if tl.env.Checkpoints[b.At.Stream] = []api.Checkpoint{b.At}; b.At.Gone {
			delete(tl.env.Checkpoints, b.At.Stream)
		}
		for _, r := range b.Records {
			kept = append(kept, r.Body)
		}
	}
	return kept
}

// Each text ends with something incomplete, which must not come.
func TestTaildirMakesTheSameEventsHoweverBytesArriveAndWhereverItResumes(t *testing.T) {
	tier.Slow(t)
	long := strings.Repeat("x", 600<<10)
	for name, c := range map[string]struct {
		settings []string
		text     string
		want     []string
	}{
		"indented":      {joining(), " 0\na\r\n 1\r\n\t2\nb\n\nc\n 3\n", []string{" 0", "a\n 1\n\t2", "b", ""}},
		"negated":       {joining("multilinePattern", `^\d`, "multilineMatched", "false"), "1\na\n\n2\n3\nb\n", []string{"1\na\n", "2"}},
		"other name":    {joining("multilinePattern", `^\d`, "multilinePatternMatched", "false"), "1\na\n2\n", []string{"1\na"}},
		"continued":     {joining("multilinePattern", `\\$`, "multilinePatternBelong", "next"), "a\\\nb\nc\nd\\\n", []string{"a\\\nb", "c"}},
		"terminated":    {joining("multilinePattern", `;$`, "multilinePatternBelong", "next", "multilineMatched", "false"), "a\nb;\nc\n", []string{"a\nb;"}},
		"maximum lines": {joining("multilineMaxLines", "2"), "a\n 1\n 2\n 3\n 4\n", []string{"a\n 1", " 2\n 3"}},
		"maximum bytes": {joining("multilineMaxBytes", "6"), "a\n 1\n 2\n 1234567\n 3\n", []string{"a\n 1", " 2", " 1234567"}},
		"long lines":    {joining(), "a\n " + long + "\n 1\nb\n", []string{"a\n " + long + "\n 1"}},
		"BOM stays":     {joining("dropBOM", "false"), "\ufeffa\nb\n", []string{"\ufeffa"}},
		"BOM":           {nil, "\ufeffa\xff\n\ufeffb\nc", []string{"a\xff", "\ufeffb"}},
		"GBK":           {[]string{"inputCharset", "GBK"}, "\xd6\xd0\r\n\xff\n\xd6", []string{"中", "\uFFFD"}},
		"UTF-16":        {joining("inputCharset", "UTF-16"), encoded(t, "UnicodeLittle", "Ċਊ\r\n 😀\r\nb\nc\n"), []string{"Ċਊ\n 😀", "b"}},
		"UTF-16BE":      {[]string{"inputCharset", "UTF-16BE", "dropBOM", "true"}, encoded(t, "UTF-16", "Āਊ\nb\nc"), []string{"Āਊ", "b"}},
		"marked UTF-16": {nil, encoded(t, "UnicodeLittle", "Ċਊ\r\nb\nc"), []string{"Ċਊ", "b"}},
		"marked UTF-32": {nil, encoded(t, "X-UTF-32LE-BOM", "a\nb\nc"), []string{"a", "b"}},
		"UTF-32":        {[]string{"inputCharset", "UTF-32"}, encoded(t, "X-UTF-32LE-BOM", "a\nb\nc"), []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tl := newTail(t, `.*\.log`, append(c.settings, "batchSize", "1")...)
			tl.start()
			for piece := range slices.Chunk([]byte(c.text), max(1, len(c.text)/40)) {
				tl.write("a.log", string(piece))
			}
			tl.wants(c.want...)
			tl.crash(0)
			for stored := range len(c.want) {
				tl.env.Checkpoints = nil
				tl.do(os.RemoveAll(tl.settings["positionFile"]))
				tl.start().wants(c.want...)
				tl.crash(stored)
				tl.start().wants(c.want[stored:]...)
				tl.crash(0)
			}
		})
	}
}

func encoded(t *testing.T, charset, text string) string {
	c, err := charsets.Lookup(charset)
	if err != nil {
		t.Fatal(err)
	}
	return string(c.Encode(nil, []byte(text)))
}

func TestTaildirHoldsAnEventBackUntilItEnds(t *testing.T) {
	tl := newTail(t, `.*\.log`, joining("byteOffsetHeader", "true")...)
	tl.write("a.log", "a\nb\n 1\n")
	tl.start().wants("a")
	tl.write("a.log", " 2\nc\n")
	tl.wants("a", "b\n 1\n 2")
	if got := tl.out.Records()[1].Headers["byteoffset"]; got != "2" {
		t.Errorf("the event is said to begin at %s", got)
	}
	tl.write("b.log", "x\ny\n") // by its turn, a.log was read to its end
	tl.wants("a", "b\n 1\n 2", "x")
	tl.do(os.Truncate(tl.path("a.log"), 0))
	tl.write("a.log", "d\ne\n")
	tl.wants("a", "b\n 1\n 2", "x", "c", "d")
}

func TestTaildirEndsAnEventWhenItsFileIsIdle(t *testing.T) {
	tl := newTail(t, `.*\.log`, joining("idleTimeout", "20")...)
	tl.write("a.log", "a\n 1\n 2")
	tl.start().wants("a\n 1\n 2")
}

func TestTaildirEndsAnEventAtItsTimeoutButNotALine(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tl := newTail(t, `.*\.log`, joining("multilineEventTimeoutSeconds", "1", "maxBackoffSleep", "60000", "backoffSleepIncrement", "60000")...)
	tl.write("a.log", "a\n 1\nhal")
	tl.start().wants("a\n 1")
	tl.write("a.log", "f\n")
	tl.wants("a\n 1", "half")
}

func TestTaildirSplitsAnEndlessLineAlsoWhenItJoinsLines(t *testing.T) {
	tier.Full(t)
	tl := newTail(t, `.*\.log`, joining("idleTimeout", "100")...)
	kindtest.WriteEndlessLine(t, tl.path("a.log"))
	tl.start().out.WaitRecords(t, 5)
	kindtest.WantsPiecesOfAnEndlessLine(t, tl.out)
}

func TestTaildirResumesInUTF16AtAPositionThatCountedBytes(t *testing.T) {
	tl := newTail(t, `.*\.log`)
	tl.write("a.log", "a\x00\n\x00")
	tl.start().wants("a\x00")
	tl.settings["inputCharset"] = "UTF-16LE"
	tl.restart()
	tl.write("a.log", "b\x00\n\x00")
	tl.wants("b")
}

func TestTaildirRefusesBadTextOptions(t *testing.T) {
	for _, c := range [][2]string{
		{"multilinePattern", ""}, {"multilinePattern", "("}, {"multilinePatternBelong", "up"},
		{"multilineMaxLines", "0"}, {"inputCharset", "no"}, {"gzipFiles", "x"}, {"format", "x"}, {"multiline.preset", "java"},
	} {
		tl := newTail(t, "x", joining(c[:]...)...)
		if _, err := kindtest.NewSource(taildir.New, "taildir", tl.settings, sourcetest.Env(t)); err == nil || !strings.Contains(err.Error(), c[0]) {
			t.Errorf("%s = %s: got %v", c[0], c[1], err)
		}
	}
}

func TestTaildirEndsABatchOfJoinedLinesWhereAnotherChannelIs(t *testing.T) {
	tl := newTail(t, `.*\.log`, joining("batchSize", "1")...)
	tl.write("a.log", "a\n 1\nb\n 2\nc\n 3\nd\n")
	tl.start().wants("a\n 1", "b\n 2", "c\n 3")
	tl.crash(0)
	behind, ahead := tl.out.Batches()[0].At, tl.out.Batches()[1].At
	tl.env.Checkpoints[behind.Stream] = []api.Checkpoint{behind, ahead}
	tl.settings["batchSize"] = "100"
	tl.start().wants("b\n 2", "c\n 3")
	if got := tl.out.Batches()[0].At.Pos; got != ahead.Pos {
		t.Errorf("the first batch ends at %d, want %d", got, ahead.Pos)
	}
}
