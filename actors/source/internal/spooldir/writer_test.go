package spooldir_test

import (
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/internal/spooldir"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// spoolPolicies are all ways to be done with a file, and what they leave of one called a.
var spoolPolicies = map[string]struct{ settings, left []string }{
	"rename":              {nil, []string{"a.COMPLETED"}},
	"delete":              {[]string{"deletePolicy", "immediate"}, nil},
	"tracker_dir":         {[]string{"trackingPolicy", "tracker_dir"}, []string{".flumespool/a.COMPLETED", "a"}},
	"tracker_dir, delete": {[]string{"trackingPolicy", "tracker_dir", "deletePolicy", "immediate"}, nil},
}

func (sp *spool) writer(name string) (write func(string), closeIt func()) {
	f, err := os.OpenFile(sp.path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	sp.do(err)
	sp.t.Cleanup(func() { _ = f.Close() })
	return func(text string) { _, err := f.WriteString(text); sp.do(err) }, func() { sp.do(f.Close()) }
}

// pass has a younger file read and done with, so that all others were looked at.
func (sp *spool) pass(name string) {
	sp.t.Helper()
	sp.drop(name, name)
	sp.out.Wait(sp.t, "the end of "+name, func() bool {
		stream := ""
		for _, b := range sp.out.Batches() {
			if len(b.Records) > 0 && b.Records[0].Body == name {
				stream = b.At.Stream
			}
			if b.At.Gone && b.At.Stream == stream {
				return true
			}
		}
		return false
	})
	for _, left := range []string{name, name + ".COMPLETED", ".flumespool/" + name + ".COMPLETED"} {
		_ = os.Remove(sp.path(left)) // whichever the policy leaves
	}
}

func TestSpooldirWaitsForAWriterThatPauses(t *testing.T) {
	tier.Medium(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells of writers")
	}
	for name, policy := range spoolPolicies {
		for _, by := range []string{"lease", "inotify"} {
			t.Run(name+" by "+by, func(t *testing.T) {
				if by == "inotify" {
					t.Cleanup(spooldir.DenyLeases())
				}
				sp := newSpool(t, append(policy.settings, "quietPeriod", "1")...).start(true)
				sp.pass("first")
				write, closeIt := sp.writer("a")
				sp.pass("second") // while it is empty
				write("row 1\nro")
				kindtest.SetTime(t, sp.path("a"), -1000) // as after a long pause
				if by == "lease" {
					sp.kill(len(sp.out.Batches()))
					sp.start(true)
				}
				sp.pass("third")
				write("w 2\n")
				closeIt()
				sp.names(policy.left...)
				rows := slices.DeleteFunc(sp.out.Bodies(), func(s string) bool { return s == "first" || s == "second" || s == "third" })
				if !slices.Equal(rows, []string{"row 1", "row 2"}) {
					t.Errorf("got %q, want both rows, whole and once", rows)
				}
			})
		}
	}
}

// As on NFS: the file seems finished, is done with, and then its writer goes on.
func TestSpooldirReadsWhatAnUnseenWriterAddsLater(t *testing.T) {
	tier.Medium(t)
	for name, policy := range spoolPolicies {
		t.Run(name, func(t *testing.T) {
			t.Cleanup(spooldir.DenyLeases())
			sp := newSpool(t, append(policy.settings, "quietPeriod", "20")...)
			write, closeIt := sp.writer("a")
			write("row 1\n")
			sp.start(true)
			sp.wants("row 1")
			sp.out.Wait(t, "the file to be done", func() bool { return len(sp.out.Batches()) > 1 })
			sp.kill(len(sp.out.Batches()))
			write("row 2\n")
			closeIt()
			sp.start(true)
			sp.wants("row 2")
			sp.out.Wait(t, "the file to be done", func() bool { return len(sp.out.Batches()) > 1 })
			sp.kill(len(sp.out.Batches()))

			t.Cleanup(spooldir.DeleteAfter(0))
			sp.start(true)
			sp.pass("last")
			if policy.left == nil {
				sp.names()
			}
			sp.wants("last")
		})
	}
}

func TestSpooldirWaitsLongerForAnUnseenWriterWithinALine(t *testing.T) {
	t.Cleanup(spooldir.DenyLeases())
	sp := newSpool(t)
	for name, c := range map[string]struct {
		text string
		age  time.Duration
	}{"paused": {"or", 5 * time.Minute}, "old": {"no newline", 11 * time.Minute}, "whole": {"line\n", time.Minute}} {
		sp.drop(name, c.text)
		at := time.Now().Add(-c.age)
		sp.do(os.Chtimes(sp.path(name), at, at))
	}
	sp.start(true).wants("no newline", "line")
	sp.drop("paused", "order\n")
	kindtest.SetTime(t, sp.path("paused"), -1000)
	sp.wants("no newline", "line", "order")
}

func TestSpooldirReadsOnInAMarkedFileThatIsOpenedAgain(t *testing.T) {
	sp := newSpool(t, "trackingPolicy", "tracker_dir").start(true)
	sp.drop("a", "one\n")
	sp.pass("b")
	write, closeIt := sp.writer("a")
	write("two\n")
	closeIt()
	sp.pass("c")
	kindtest.SetTime(t, sp.path("a"), 0) // touched only
	sp.pass("d")
	sp.drop("a", "another file\n")
	sp.wants("one", "b", "two", "c", "d", "another file")
}

func TestSpooldirTrustsAnEmptyMarker(t *testing.T) {
	sp := newSpool(t, "trackingPolicy", "tracker_dir")
	sp.drop(".flumespool/a.COMPLETED", "")
	sp.drop("a", "read by Flume\n")
	sp.start(true).pass("b")
	sp.wants("b")
}

func TestSpooldirKeepsAFileThatAWriterOpensBeforeItIsDeleted(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells of writers")
	}
	sp := newSpool(t, "deletePolicy", "immediate")
	sp.drop("a", "one\n")
	sp.start(false)
	sp.wants("one")
	write, closeIt := sp.writer("a")
	go sp.out.SettleAlways(t.Context(), sp.src)
	sp.pass("b")
	write("two\n")
	closeIt()
	sp.wants("one", "b", "two")
	sp.names()
}

func TestSpooldirKeepsItsPlaceInAFileWhoseInodeNumberChanges(t *testing.T) {
	sp := newSpool(t, "batchSize", "1")
	sp.drop("a", "one\ntwo\n")
	kindtest.SetTime(t, sp.path("a"), 0)
	sp.start(false)
	sp.wants("one", "two")
	sp.kill(1)
	sp.drop("a", "one\ntwo\n") // as after a restore, or a new mount of some file systems
	kindtest.SetTime(t, sp.path("a"), 0)
	sp.start(true)
	sp.wants("two")
	sp.names("a.COMPLETED")
}

func TestSpooldirTellsAnotherFileOfTheSameNameSizeAndTime(t *testing.T) {
	sp := newSpool(t, "batchSize", "1")
	sp.drop("a", "one\ntwo\n")
	kindtest.SetTime(t, sp.path("a"), 0)
	sp.start(false)
	sp.wants("one", "two")
	sp.kill(1)
	sp.drop("a", "ONE\nTWO\n")
	kindtest.SetTime(t, sp.path("a"), 0)
	sp.start(true)
	sp.wants("ONE", "TWO")
}
