package taildir_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// waitStream waits for a checkpoint whose stream has the prefix.
func (tl *tail) waitStream(prefix string) {
	tl.out.Wait(tl.t, "a checkpoint of "+prefix, func() bool {
		return slices.ContainsFunc(tl.out.Batches(), func(b sourcetest.Batch) bool { return strings.HasPrefix(b.At.Stream, prefix) })
	})
}

func TestTaildirSkipsTheHoleThatATruncationLeaves(t *testing.T) {
	for _, c := range [][2]string{{"inputCharset", "UTF-8"}, {"inputCharset", "UTF-16BE"}, {"copyTruncate", "true"}} {
		t.Run(c[1], func(t *testing.T) {
			t.Parallel()
			tl, charset := newTail(t, `.*\.log.*`, c[:]...), strings.Replace(c[1], "true", "UTF-8", 1)
			log, err := os.Create(tl.path("app.log")) // without O_APPEND
			tl.do(err)
			defer func() { _ = log.Close() }()
			var want []string
			tl.start()
			for i, lines := range []int{1, 1000, 1, 1, 1} {
				if i == 4 {
					tl.stop()
					want = nil
				}
				if c[0] == "copyTruncate" && i > 0 {
					tl.write(fmt.Sprint("app.log.", i), tl.read("app.log"))
				}
				tl.do(log.Truncate(0))
				added := append(numbered(1000*i, 1000*i+lines), "a\x00b")
				_, err = log.WriteString(encoded(t, charset, textOf(added)))
				if tl.do(err); i == 4 {
					tl.start()
				}
				want = append(want, added...)
				tl.wants(want...)
			}
		})
	}
}

func TestTaildirKnowsACopyWhateverItsName(t *testing.T) {
	tier.Slow(t)
	compress := map[string]func(*tail, string) string{
		"plain": func(_ *tail, text string) string { return text },
		"gzip":  (*tail).gzipped,
		"zstd":  func(_ *tail, text string) string { return string(zstd.EncodeTo(nil, []byte(text))) },
		"lz4": func(tl *tail, text string) string {
			var b bytes.Buffer
			z := lz4.NewWriter(&b)
			_, err := z.Write([]byte(text))
			tl.do(err)
			tl.do(z.Close())
			return b.String()
		},
	}
	for format, pack := range compress {
		for _, name := range []string{"1.log", "unmatched"} {
			for _, lines := range []int{3, 1000} {
				t.Run(fmt.Sprint(format, " ", name, " ", lines), func(t *testing.T) {
					t.Parallel()
					tl := newTail(t, `.*\.log`, "copyTruncate", "true")
					tl.write("app.log", textOf(numbered(0, lines)))
					tl.start().wants(numbered(0, lines)...)
					tl.stop()
					tl.write("app.log", "unread\n")
					tl.write(name, pack(tl, tl.read("app.log")))
					tl.do(os.WriteFile(tl.path("app.log"), []byte("new\n"), 0o644))
					tl.start().wantsOnly("unread", "new")
				})
			}
		}
	}
}

func TestTaildirKnowsARemovedLogInAnArchiveOfAnotherName(t *testing.T) {
	tl := newTail(t, `.*\.log`, "gzipFiles", "read", "idleTimeout", "50")
	tl.write("app.log", "a\n")
	tl.start().wants("a")
	tl.write("app.log", "b\n")
	tl.write("staged", tl.gzipped("a\nb\n"))
	tl.do(os.Remove(tl.path("app.log")))
	tl.do(os.Rename(tl.path("staged"), tl.path("1.log")))
	tl.wantsOnly("a", "b")
}

func TestTaildirReadsALaterLogThatBeginsLikeARotatedOne(t *testing.T) {
	tl := newTail(t, `.*\.log`, "copyTruncate", "true")
	tl.write("a.log", "started\n")
	tl.start().wants("started")
	tl.do(os.WriteFile(tl.path("a.log"), []byte("new\n"), 0o644))
	tl.wants("started", "new")
	tl.write("staged", "started\nb\n")
	tl.do(os.Chtimes(tl.path("staged"), time.Time{}, time.Now()))
	tl.do(os.Rename(tl.path("staged"), tl.path("b.log")))
	tl.wants("started", "new", "started", "b")
}

func TestTaildirKnowsCompressedFilesByTheirFirstBytes(t *testing.T) {
	bzipped, _ := hex.DecodeString("425a6839314159265359633ed6e2000000c100001020002000210082b177245385090633ed6e20") // of "a\n"
	for mode, want := range map[string][]string{"read": {"a", "BZh9 is text"}, "skip": {"BZh9 is text"}} {
		tl := newTail(t, `.*\.log`, "gzipFiles", mode)
		tl.write("a.log", string(bzipped))
		tl.write("b.log", "\xfd7zXZ\x00\n")
		tl.write("c.log", "BZh9 is text\n")
		tl.do(os.Chtimes(tl.path("b.log"), time.Time{}, time.Now().Add(-time.Hour)))
		tl.start().wants(want...)
		if p := tl.src.(api.ProblemReporter).Problem(); (p != nil && strings.Contains(p.Reason, "xz")) != (mode == "read") {
			t.Errorf("%s: the problem is %v", mode, p)
		}
	}
}

func TestTaildirKeepsAnEventWholeOverARotation(t *testing.T) {
	tier.Slow(t)
	for _, how := range []string{"rename", "copy", "truncate"} {
		for _, pattern := range []string{`.*\.log`, `.*\.log.*`} {
			for _, stopped := range []bool{false, true} {
				t.Run(fmt.Sprint(how, " ", pattern, " ", stopped), func(t *testing.T) {
					t.Parallel()
					tl := newTail(t, pattern, joining("copyTruncate", fmt.Sprint(how == "copy"))...)
					tl.write("app.log", "a\nb\n 1\n")
					tl.start().wants("a")
					tl.write("other.log", "x\ny\n") // by its turn, app.log was read to its end
					tl.wants("a", "x")
					if stopped && how != "truncate" {
						tl.stop()
					}
					switch how {
					case "rename":
						tl.do(os.Rename(tl.path("app.log"), tl.path("app.log.1")))
					case "copy":
						tl.write("app.log.1", tl.read("app.log"))
						tl.do(os.Truncate(tl.path("app.log"), 0))
					default:
						tl.do(os.Truncate(tl.path("app.log"), 0))
						if tl.waitStream("kept:"); stopped {
							tl.stop()
						}
					}
					want := []string{"a", "x", "b\n 1\n 2\n 3", "c"}
					if tl.write("app.log", " 2\n"); stopped {
						tl.start()
						want = want[2:]
					}
					tl.write("app.log", " 3\nc\nd\n")
					tl.wants(want...)
					tl.write("app.log", "e\n")
					tl.wants(append(want, "d")...)
					tl.settings["idleTimeout"] = "0"
					tl.restart().wantsInAnyOrder("e", "y")
				})
			}
		}
	}
}

func TestTaildirTakesARelativeGroupAndSpellsItAsFlume(t *testing.T) {
	tl := newTail(t, "", "filegroups.g", `./logs/.*\.log`)
	cwd, err := filepath.EvalSymlinks(filepath.Dir(tl.dir))
	tl.do(err)
	t.Chdir(cwd)
	tl.write("a.log", "one\n")
	tl.start().wants("one")
	tl.stop()
	text := tl.read("../position.json")
	if !strings.Contains(text, cwd+"/./logs/a.log") {
		t.Fatalf("Flume would not find its file in %s", text)
	}
	tl.write("a.log", "two\nthree\n")
	tl.do(os.WriteFile("position.json", []byte(strings.Replace(text, `"pos":4`, `"pos":8`, 1)), 0o644))
	tl.start().wants("three")
}
