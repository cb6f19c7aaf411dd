// Package compactguard keeps a failed compaction of Badger from losing data.
//
// Badger 4.9.6 drops the error of writing a compaction's output table (levels.go, subcompact),
// records the compaction in its MANIFEST without that table, and deletes the inputs. If instead
// the MANIFEST's fsync fails, after a compaction or a flush, it deletes new tables
// that the MANIFEST names.
//
// A Guard checks the MANIFEST between its write and its fsync. A change that deletes tables is a
// compaction, and must add as many as it began, which Badger's debug log tells. After either
// failure, or without that count, the Guard appends a record that undoes the change and returns an
// error, on which Badger keeps the inputs. Both hooks are internals of Badger: see CheckBadger.
package compactguard

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"time"
	_ "unsafe" // for go:linkname

	badger "github.com/dgraph-io/badger/v4"
)

const compactionFailed = "[Compactor: %d] LOG Compact FAILED with error: %+v"

// ErrLostTable says that a compaction could not write one of its tables.
var ErrLostTable = errors.New("a compaction could not write a table and was undone; check the disk, its free inodes and the limit of open files")

var errUncounted = errors.New("a compaction did not report its tables and was undone; run sluice check, as its input may be damaged")

// syncManifest is what Badger calls after each change of a MANIFEST, with that file locked.
//
//go:linkname syncManifest github.com/dgraph-io/badger/v4.syncFunc
var syncManifest func(*os.File) error

var guards sync.Map // the path of a MANIFEST → *Guard

// installHook reports false if Badger has no such variable, which the linker does not mind.
var installHook = sync.OnceValue(func() bool {
	unguarded := syncManifest
	syncManifest = func(f *os.File) error {
		if g, ok := guards.Load(f.Name()); ok {
			return g.(*Guard).commit(f)
		}
		return unguarded(f)
	}
	return unguarded != nil
})

// Guard watches the compactions in one directory. It is that Badger's logger.
type Guard struct {
	badger.Logger
	path  string
	fsync func(*os.File) error

	mu    sync.Mutex
	begun map[string]int // tables, by the goroutine of their compaction

	// The MANIFEST's lock covers the rest.
	good     tables // after the last change that was accepted
	rejected tables // created by changes that were undone
	err      error  // refuses all further compactions: Badger's copy of the MANIFEST in memory is wrong
}

// Watch guards the Badger that is about to be opened in dir, with the Guard as its logger.
// Messages are passed on to logger.
func Watch(dir string, logger badger.Logger) (*Guard, error) {
	g := &Guard{
		Logger: logger, path: filepath.Join(dir, badger.ManifestFilename), fsync: (*os.File).Sync,
		begun: map[string]int{}, good: tables{}, rejected: tables{},
	}
	f, err := os.OpenFile(g.path, os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(g.load(f), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	installHook()
	guards.Store(g.path, g)
	return g, nil
}

func (g *Guard) load(f *os.File) error {
	if err := undoUnverified(f); err != nil {
		return err
	}
	m, _, err := replay(f) // Badger truncates a torn record
	g.good = m.Tables
	_ = os.Remove(g.path + previousSuffix) // in a copied directory it is no link
	keepPrevious(g.path, m)
	return err
}

// Forget frees the Guard of dir, whose Badger is closed.
func Forget(dir string) { guards.Delete(filepath.Join(dir, badger.ManifestFilename)) }

// Debugf counts the tables of compactions.
func (g *Guard) Debugf(format string, args ...any) {
	if keys, ok := tableFilled(args); ok {
		_, compaction := goroutines()
		n := 0
		if keys > 0 {
			n = 1
		}
		g.mu.Lock()
		g.begun[compaction] += n
		g.mu.Unlock()
	}
	g.Logger.Debugf(format, args...)
}

// tableFilled recognises, by its arguments and not its words, what a subcompaction logs before it
// writes a table: the compactor, keys added, keys skipped and time taken. Without keys there is no table.
func tableFilled(args []any) (keys uint64, ok bool) {
	if len(args) != 4 {
		return 0, false
	}
	keys, added := args[1].(uint64)
	_, skipped := args[2].(uint64)
	_, timed := args[3].(time.Duration)
	return keys, added && skipped && timed
}

// Warningf leaves out the pages of internal state that follow a compaction's error.
func (g *Guard) Warningf(format string, args ...any) {
	if strings.HasPrefix(format, compactionFailed) && len(args) > 2 {
		format, args = compactionFailed, args[:2]
	}
	g.Logger.Warningf(format, args...)
}

// takeBegun returns how many tables the caller's compaction has begun; ok is false if it has not said.
func (g *Guard) takeBegun() (n int, ok bool) {
	self, _ := goroutines()
	g.mu.Lock()
	defer g.mu.Unlock()
	n, ok = g.begun[self]
	delete(g.begun, self)
	return n, ok
}

// commit makes the change that was just written to f durable, or undoes it.
func (g *Guard) commit(f *os.File) error {
	begun, counted := g.takeBegun()
	m, whole, err := readManifest(f)
	now := tables(m.Tables)
	if err == nil && !whole {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		err = fmt.Errorf("read %s: %w", g.path, err)
		if !endsWithFlush(f) {
			return g.refused(err)
		}
		// Badger would retry a refused flush for ever. The next start reports the damage.
		g.err = err
		return g.fsync(f)
	}
	added := now.without(g.good).without(g.rejected)
	compaction := len(g.good.without(now)) > 0
	want := now
	switch {
	case !compaction:
		want = now.without(g.rejected)
	case g.err != nil:
		err = g.err
	case !counted:
		err = errUncounted
	case len(added) < begun:
		err = ErrLostTable
	}
	if err == nil {
		if err = g.change(f, now, want); err == nil {
			g.good = want
			keepPrevious(g.path, m)
			return nil
		}
		now = want
	}
	g.err = err
	maps.Copy(g.rejected, added)
	if err = errors.Join(err, g.change(f, now, g.good)); compaction {
		return g.refused(err)
	}
	return err
}

// refused logs the error of a compaction, for which Badger itself has only a warning.
func (g *Guard) refused(err error) error {
	g.Errorf("compaction failed: %v", err)
	return err
}

// change has f, which lists the tables now, list those of want, and syncs it.
func (g *Guard) change(f *os.File, now, want tables) error {
	if c := (change{deleted: now.without(want), created: want.without(now)}); !c.empty() {
		if err := appendRecord(f, c); err != nil {
			return err
		}
	}
	return g.fsync(f)
}

var goroutineIDs = regexp.MustCompile(`(?s)^goroutine (\d+)(?:.*?\ncreated by \S+ in goroutine (\d+))?`)

// goroutines returns the ids of the caller and of its creator. Nothing else ties a
// subcompaction's log line to the write of the MANIFEST, and several compactions run at once.
func goroutines() (self, creator string) {
	m := goroutineIDs.FindSubmatch(debug.Stack())
	if m == nil {
		return "", ""
	}
	return string(m[1]), string(m[2])
}
