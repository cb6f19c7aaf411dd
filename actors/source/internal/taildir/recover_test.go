package taildir_test

import (
	"archive/zip"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// archive moves the content of a file into a new one, which it compresses if the name says so.
func (tl *tail) archive(from, to string) {
	text := tl.read(from)
	if filepath.Ext(to) == ".gz" {
		text = tl.gzipped(text)
	}
	tl.do(os.MkdirAll(filepath.Dir(tl.path(to)), 0o755))
	tl.write(to, text)
	tl.do(os.Remove(tl.path(from)))
}

func (tl *tail) wantsLost(lines int64) {
	tl.t.Helper()
	if got := tl.env.Counters.Lost.Load(); got != lines {
		tl.t.Errorf("counted %d lost lines, want %d", got, lines)
	}
}

func (tl *tail) wantsLostAtStop(drained bool, lines int64) {
	tl.t.Helper()
	if got := tl.src.(interface{ LostLines(bool) int64 }).LostLines(drained); got != lines {
		tl.t.Errorf("the stop reports %d lost lines, want %d", got, lines)
	}
}

func TestTheRestOfARotatedLogIsDeliveredOnceWithDefaults(t *testing.T) {
	tier.Medium(t)
	for _, name := range []string{"app.log.1.gz", "app.log.1", "saved.gz", "old/app.log.gz"} {
		for stored := range 2 {
			t.Run(fmt.Sprint(name, " ", stored), func(t *testing.T) {
				tl := newTail(t, `.*\.log`, "batchSize", "10")
				tl.write("app.log", textOf(numbered(0, 100)))
				tl.start().wants(numbered(0, 100)...)
				tl.archive("app.log", name)
				tl.crash(stored)
				tl.wantsLostAtStop(false, 0)
				tl.write("app.log", textOf(numbered(100, 110)))
				tl.start().wants(numbered(10*stored, 110)...)
				tl.crash(2)
				tl.start().wantsOnly(numbered(10*stored+20, 110)...)
				tl.wantsLost(0)
			})
		}
	}
}

func TestLogsThatCameAndWentWhileTheSourceWasDownAreDeliveredAndOlderOnesAreNot(t *testing.T) {
	tl := newTail(t, `(app|idle|zz-last)\.log`)
	tl.write("app.log.1", "before the first start\n")
	tl.write("idle.log", "idle\n")
	tl.write("app.log", "")
	tl.start().wants("idle")
	tl.stop()
	tl.archive("app.log.1", "app.log.1.gz")
	tl.write("app.log", "one\n")
	tl.archive("app.log", "app.log.2.gz")
	tl.write("app.log.3", "two\n")
	tl.do(os.Chtimes(tl.path("app.log.3"), time.Time{}, time.Now())) // or both may have the same time
	tl.write("app.log", "three\n")
	tl.write("idle.log.8080", "not a rotated log\n")
	tl.start().wants("one", "two", "three")
	tl.crash(0)
	tl.start().wantsOnly("one", "two", "three")
	tl.wantsLost(0)
}

func TestUndeliveredLinesThatAreGoneAreReportedOnce(t *testing.T) {
	for name, destroy := range map[string]func(string) error{
		"deleted":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			tl := newTail(t, `.*\.log`, "batchSize", "1")
			tl.write("app.log", "one\ntwo\nsix\n")
			tl.start().wants("one", "two", "six")
			tl.out.Settle(tl.src, 1)
			tl.do(destroy(tl.path("app.log")))
			tl.crash(1)
			tl.wantsLostAtStop(true, 0)
			tl.wantsLostAtStop(false, 2)
			tl.start().wantsNoMore()
			if p := tl.src.(api.ProblemReporter).Problem(); p == nil || !strings.Contains(p.Reason, "8 unread bytes of "+tl.path("app.log")) {
				t.Errorf("the problem is %v", p)
			}
			tl.restart().wantsNoMore()
			tl.wantsLost(2)
		})
	}
}

func TestTheRestOfALogIsReadFromXZAndZip(t *testing.T) {
	const text = "one\ntwo\nsix\n"
	xz, _ := hex.DecodeString("fd377a585a000004e6d6b4460200210116000000742fe5a301000b6f6e650a74776f0a7369780a00e812fc77e692f3780001240ca618d8d81fb6f37d010000000004595a")
	var zipped bytes.Buffer
	archive := zip.NewWriter(&zipped)
	if err := errors.Join(archive.AddFS(fstest.MapFS{"app.log": {Data: []byte(text)}}), archive.Close()); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"app.log.1.xz": string(xz), "app.1.log.zip": zipped.String()} {
		tl := newTail(t, `.*\.log`)
		tl.write("app.log", "one\n")
		tl.start().wants("one")
		tl.stop()
		tl.writeAt(name, content, time.Now())
		tl.do(os.Remove(tl.path("app.log")))
		tl.start().wantsOnly("two", "six")
		tl.wantsLost(0)
	}
}

func TestLogrotateLosesAndRepeatsNoMultilineEventsIfOnlyTheLiveLogMatches(t *testing.T) {
	tier.Full(t)
	underLogrotate(t, func(t *testing.T, directives string, w logWriter, rnd *rand.Rand) {
		tl := newTail(t, `app\.log`, joining("batchSize", fmt.Sprint(1+rnd.IntN(50)), "idleTimeout", fmt.Sprint(20+rnd.IntN(200)))...)
		tl.logrotateAtRandom(directives, w, rnd, 2)
	})
}

func TestLogrotateLosesAndRepeatsNothingWithDefaults(t *testing.T) {
	underLogrotate(t, func(t *testing.T, directives string, w logWriter, rnd *rand.Rand) {
		tl := newTail(t, `app\.log`, "batchSize", fmt.Sprint(1+rnd.IntN(50)), "idleTimeout", fmt.Sprint(20+rnd.IntN(200)))
		tl.logrotateAtRandom(directives, w, rnd, 0)
	})
}
