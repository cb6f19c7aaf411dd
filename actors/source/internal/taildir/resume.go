package taildir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	hashesFile = "taildir-position.sha256"
	// overruledFile lists the streams whose checkpoints the position file has overruled. They
	// are deleted one by one, and must not count again after a crash.
	overruledFile = "taildir-overruled.json"
)

// load takes up the checkpoints and the position file.
func (t *taildir) load(env api.Env) {
	for stream, at := range t.withCarried(env.Checkpoints) {
		if id, generation, ok := parseStream(stream); ok && len(at) > 0 {
			t.stored.add(newStoredStream(stream, at))
			t.lives[id.Inode] = max(t.lives[id.Inode], generation+1)
		} else if strings.HasPrefix(stream, keptPrefix) && len(at) > 0 {
			t.awaitKept(at[0], nil)
		}
	}
	wrote := fileio.OpenOwnWrites(t.dir, hashesFile)
	wrote.Shared = true
	t.book = newPositionBook(t.positionFile, t.writeEvery, wrote, t.log)
	t.book.groups = t.groups
	t.book.receiptPath = filepath.Join(t.dir, receiptFile)
	t.book.receipt.Source = env.Agent + "." + env.Name
	if t.positionSetting != "" {
		t.claim = newClaim(t.positionFile, t.book.receipt.Source)
	}
	t.listed = map[uint64][]position{}
	for _, p := range t.loadPositions(wrote) {
		t.listed[p.Inode] = append(t.listed[p.Inode], p)
	}
	t.resumed = wrote.Known || len(t.stored.byName) > 0 || len(t.listed) > 0
}

// start lists the files, and settles what has happened to them since the last run.
func (t *taildir) start(ctx context.Context) error {
	if err := t.applyPositionFile(); err != nil {
		return err
	}
	t.loadBacklog()
	if err := t.list(); err != nil {
		return err
	}
	if err := t.startBacklog(ctx); err != nil {
		return err
	}
	t.SetReady()
	t.book.open()
	if err := t.storePassed(ctx); err != nil {
		return err
	}
	if err := t.forgetEnded(ctx); err != nil {
		return err
	}
	t.followCopies(ctx)
	if err := t.recoverAtStart(ctx); err != nil {
		return err
	}
	return t.dropOrphans(ctx)
}

// isDefaultPositionFile holds also with -Duser.home.
func isDefaultPositionFile(path string) bool {
	return strings.HasSuffix(path, "/.flume/taildir_position.json")
}

// chosenPositionFile is the setting, or "" for a path that may change without the operator's
// doing: the default follows the home directory, and an edge host's follows the source's name.
func chosenPositionFile(setting string, env api.Env) string {
	if isDefaultPositionFile(setting) || strings.HasSuffix(setting, "/positions/"+env.Agent+"."+env.Name) {
		return ""
	}
	return setting
}

// loadPositions sets the precedence and the book's receipt, and returns the entries that may count.
func (t *taildir) loadPositions(wrote *fileio.OwnWrites) []position {
	path := t.positionFile
	last := loadState[receipt](t.book.receiptPath)
	t.backlogStale = last.Written && wrote.Known && !wrote.HasHash(last.Hash)
	now := &t.book.receipt
	now.Path, _ = filepath.Abs(path) // without a working directory the file cannot be read either
	now.Setting = t.positionSetting
	now.Dir = dirIdentity(filepath.Dir(path))
	text, byOther, err := wrote.Read(path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		t.log.Warn("cannot read position file; resuming at sluice's checkpoints", "err", err)
		return nil
	}
	if info, err := os.Stat(path); err == nil {
		t.listedAt = info.ModTime().UnixNano()
	}
	if !missing {
		now.Hash = fileio.HashOf(text)
	}
	entries, err := parsePositions(text)
	if err != nil {
		t.keepDamaged(text, err)
		return nil
	}
	for i := range entries {
		entries[i].Path = filepath.Clean(entries[i].Path)
	}
	aboutOthers := len(entries) > 0 && !slices.ContainsFunc(entries, func(p position) bool { return t.matches(p.Path) })
	newStore := !wrote.Known && len(t.stored.byName) == 0
	byOther = byOther && !wrote.Has(text)
	asFlume := t.compat && newStore
	t.claim.contested = byOther && !asFlume && !t.claim.succeeds(newStore)
	facts := positionFacts{
		newStore:   newStore,
		restored:   wrote.Restored,
		unhashed:   !wrote.Known,
		missing:    missing,
		unchanged:  last.Path == now.Path && last.Hash == now.Hash,
		own:        wrote.Has(text),
		superseded: last.Written && last.Hash == wrote.Newest() && last.Hash != now.Hash,
		leftBehind: wrote.LeftBehind(path, text) || wrote.Inherited(path, text),
		foreign:    t.claim.contested,
		byOther:    byOther || aboutOthers && !wrote.Has(text),
		moved:      last.Path != now.Path,
		renamed:    last.Setting != now.Setting && last.Source == now.Source && last.Written && !last.Shared,
		sameDir:    last.Dir != "" && last.Dir == dirIdentity(filepath.Dir(last.Path)),
	}
	if last.Path == "" {
		facts.moved = wrote.Moved(path)
		facts.sameDir = t.sameDirWithoutReceipt()
	}
	t.precedence = t.announce(facts, len(entries))
	if facts.unchanged && last.Ignored {
		t.precedence = ignoreFile
	}
	now.Written = facts.unchanged && last.Written
	now.Shared = facts.foreign || facts.byOther && !facts.newStore || last.Shared && !facts.moved
	now.Ignored = t.precedence == ignoreFile
	if now.Ignored {
		return nil
	}
	return entries
}

// announce decides, and logs the decision.
func (t *taildir) announce(facts positionFacts, entries int) precedence {
	const next = "to read logs again, stop the agent and run sluice source rewind"
	p, reason := facts.decide()
	log := t.log.With("file", t.positionFile)
	switch {
	case reason == "" && p == entriesWin && entries > 0:
		log.Info("another agent or program wrote the position file; resuming at its positions", "entries", entries)
	case reason == "":
	case facts.restored:
		log.Info(reason + "; reading resumes where the backup was taken")
	case facts.foreign && t.positionSetting == "": // all sources of a user share the default file
		log.Info(reason)
	case facts.foreign:
		log.Warn(reason + "; a log that this source has not read begins at its start; give each source its own positionFile")
	case p == fileWins:
		log.Warn(reason+"; as in Flume, logs resume at its entries, and those without one count as new", "entries", entries, "skipToEnd", t.skipToEnd)
	case p == entriesWin:
		log.Warn(reason+"; logs resume at its entries, and those without one at sluice's checkpoints; "+next, "entries", entries)
	default:
		log.Warn(reason + "; resuming at sluice's checkpoints; " + next)
	}
	return p
}

// keepDamaged copies the file. Had it been renamed, it would look deleted after a crash.
func (t *taildir) keepDamaged(text []byte, cause error) {
	aside := t.positionFile + ".damaged"
	if fileio.ReplaceFile(aside, text) != nil {
		aside = "nowhere"
	}
	t.log.Error("position file is corrupt; resuming at sluice's checkpoints", "file", t.positionFile, "err", cause, "kept as", aside)
}

// sameDirWithoutReceipt is positionFacts.sameDir for the store of an earlier release, which
// only shows when it last tried to write the file.
func (t *taildir) sameDirWithoutReceipt() bool {
	dir := filepath.Dir(t.book.receipt.Path)
	hashes, err := os.Stat(filepath.Join(t.dir, hashesFile))
	born := birthAt(dir)
	if err != nil || born == 0 || time.Unix(0, born).After(hashes.ModTime()) {
		return false
	}
	if file, err := os.Stat(t.positionFile); err == nil {
		return !file.ModTime().Before(hashes.ModTime())
	}
	if unfinished, _ := fs.Glob(os.DirFS(dir), ".sluice-*.tmp"); len(unfinished) > 0 {
		return false // a kill may have interrupted the first write
	}
	// An old directory may be an image's, or never have been writable. Not so if the store was made in it.
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	outer, _ := fileio.IDOf(info)
	inner, _ := fileio.IDOf(hashes)
	return outer.Dev == inner.Dev && strings.HasPrefix(t.dir, filepath.Join(dir, "sluice-"))
}

// matches reports whether a file group names path.
func (t *taildir) matches(path string) bool {
	dir, name := filepath.Dir(path), filepath.Base(path)
	return slices.ContainsFunc(t.groups, func(g *tailGroup) bool { return g.holds(dir) && g.matches(name) })
}

// applyPositionFile drops the checkpoints that the position file overrules. That is durable
// before the receipt is, and both before anything is read: an edit takes effect exactly once.
func (t *taildir) applyPositionFile() error {
	path := filepath.Join(t.dir, overruledFile)
	before := loadState[[]string](path)
	var overruled []string
	drop := func(s *storedStream) {
		t.stored.remove(s)
		t.ended = append(t.ended, endedStream{name: s.name})
		overruled = append(overruled, s.name)
	}
	for _, name := range before {
		if s := t.stored.byName[name]; s != nil {
			drop(s)
		}
	}
	if t.skipsAll() {
		for _, s := range t.stored.byName {
			drop(s)
		}
	}
	if t.precedence >= entriesWin && len(t.stored.byName) > 0 {
		all, err := t.find(false, true)
		if err != nil {
			return err
		}
		for _, m := range all {
			for _, s := range t.overruledOf(m) {
				drop(s)
			}
		}
	}
	if !slices.Equal(before, overruled) {
		if err := saveState(path, overruled); err != nil {
			return fmt.Errorf("apply position file %s: %w", t.positionFile, err)
		}
	}
	if t.book.receipt == loadState[receipt](t.book.receiptPath) {
		return nil
	}
	if err := saveState(t.book.receiptPath, t.book.receipt); err != nil && len(overruled) > 0 {
		return fmt.Errorf("apply position file %s: %w", t.positionFile, err)
	}
	return nil
}

// skipsAll reports whether the operator has asked to skip all that is unread, in rotated logs too.
func (t *taildir) skipsAll() bool {
	return t.skipToEnd && t.precedence == fileWins && len(t.listed) == 0
}

// overruledOf lists the stored streams of a log if the position file contradicts them.
func (t *taildir) overruledOf(m found) []*storedStream {
	f := &tailFile{id: m.id, path: m.path}
	if _, listed := t.entryOf(f); !listed && t.precedence != fileWins {
		return nil
	}
	streams := t.renumbered(f)
	for _, s := range t.stored.byInode[m.id.Inode] {
		if !slices.Contains(streams, s) && s.isAt(m) {
			streams = append(streams, s)
		}
	}
	if slices.ContainsFunc(streams, t.confirmed) {
		return nil
	}
	return streams
}

// confirmed reports whether the position file has the position of s.
func (t *taildir) confirmed(s *storedStream) bool {
	return slices.ContainsFunc(t.listed[s.id.Inode], func(p position) bool { return p.Pos == int64(s.at[0].Pos) })
}
