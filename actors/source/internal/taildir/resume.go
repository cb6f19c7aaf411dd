package taildir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	hashesFile = "taildir-position.sha256"
	// overruledFile lists the streams whose checkpoints the position file has overruled. They
	// are deleted one by one, and must not count again after a crash.
	overruledFile = "taildir-overruled.json"
)

// load indexes the checkpoints and reads the position file. source is AGENT.SOURCE.
func (ps *positions) load(checkpoints map[string][]api.Checkpoint, source string) {
	for stream, at := range checkpoints {
		if id, generation, ok := parseStream(stream); ok && len(at) > 0 {
			ps.stored.add(newStoredStream(stream, at))
			ps.noteGeneration(id.Inode, generation)
		}
	}
	wrote := fileio.OpenOwnWrites(ps.dir, hashesFile)
	wrote.Shared = true
	ps.writer = newPositionWriter(ps.path, ps.writeEvery, wrote, ps.log)
	ps.writer.groups = ps.groups
	ps.writer.receiptPath = filepath.Join(ps.dir, receiptFile)
	ps.writer.receipt.Source = source
	if ps.setting != "" {
		ps.claim = newClaim(ps.path, source)
	}
	ps.entries = map[uint64][]position{}
	for _, p := range ps.readFile(wrote) {
		ps.entries[p.Inode] = append(ps.entries[p.Inode], p)
	}
	ps.resumed = wrote.Known || len(ps.stored.byName) > 0 || len(ps.entries) > 0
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

// readFile sets the precedence and the writer's receipt, and returns the entries that may count.
func (ps *positions) readFile(wrote *fileio.OwnWrites) []position {
	path := ps.path
	last := loadState[receipt](ps.writer.receiptPath)
	ps.backlogStale = ranWithoutReceipt(last, wrote)
	now := &ps.writer.receipt
	now.Path, _ = filepath.Abs(path) // without a working directory the file cannot be read either
	now.Setting = ps.setting
	now.Dir = dirIdentity(filepath.Dir(path))
	text, byOther, err := wrote.Read(path)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		ps.log.Warn("cannot read position file; resuming at sluice's checkpoints", "err", err)
		return nil
	}
	if info, err := os.Stat(path); err == nil {
		ps.entriesAt = info.ModTime().UnixNano()
	}
	if !missing {
		now.Hash = fileio.HashOf(text)
	}
	entries, err := parsePositions(text)
	if err != nil {
		ps.keepDamaged(text, err)
		return nil
	}
	for i := range entries {
		entries[i].Path = filepath.Clean(entries[i].Path)
	}
	aboutOthers := len(entries) > 0 && !slices.ContainsFunc(entries, func(p position) bool { return ps.groups.matches(p.Path) })
	newStore := !wrote.Known && len(ps.stored.byName) == 0
	byOther = byOther && !wrote.Has(text)
	asFlume := ps.compat && newStore
	ps.claim.contested = byOther && !asFlume && !ps.claim.succeeds(newStore)
	facts := positionFacts{
		newStore:   newStore,
		restored:   wrote.Restored,
		unhashed:   !wrote.Known,
		missing:    missing,
		unchanged:  last.Path == now.Path && last.Hash == now.Hash,
		own:        wrote.Has(text),
		superseded: last.Written && last.Hash == wrote.Newest() && last.Hash != now.Hash,
		leftBehind: wrote.LeftBehind(path, text) || wrote.Inherited(path, text),
		foreign:    ps.claim.contested,
		byOther:    byOther || aboutOthers && !wrote.Has(text),
		moved:      last.Path != now.Path,
		renamed:    last.Setting != now.Setting && last.Source == now.Source && last.Written && !last.Shared,
		sameDir:    last.Dir != "" && last.Dir == dirIdentity(filepath.Dir(last.Path)),
	}
	ps.upgradeFacts(&facts, last, wrote)
	ps.precedence = ps.announce(facts, len(entries))
	if facts.unchanged && last.Ignored {
		ps.precedence = ignoreFile
	}
	now.Written = facts.unchanged && last.Written
	now.Shared = facts.foreign || facts.byOther && !facts.newStore || last.Shared && !facts.moved
	now.Ignored = ps.precedence == ignoreFile
	if now.Ignored {
		return nil
	}
	return entries
}

// announce decides, and logs the decision.
func (ps *positions) announce(facts positionFacts, entries int) precedence {
	const next = "to read logs again, stop the agent and run sluice source rewind"
	p, reason := facts.decide()
	log := ps.log.With("file", ps.path)
	switch {
	case reason == "" && p == entriesWin && entries > 0:
		log.Info("another agent or program wrote the position file; resuming at its positions", "entries", entries)
	case reason == "":
	case facts.restored:
		log.Info(reason + "; reading resumes where the backup was taken")
	case facts.foreign && ps.setting == "": // all sources of a user share the default file
		log.Info(reason)
	case facts.foreign:
		log.Warn(reason + "; a log that this source has not read begins at its start; give each source its own positionFile")
	case p == fileWins:
		log.Warn(reason+"; as in Flume, logs resume at its entries, and those without one count as new", "entries", entries, "skipToEnd", ps.skipToEnd)
	case p == entriesWin:
		log.Warn(reason+"; logs resume at its entries, and those without one at sluice's checkpoints; "+next, "entries", entries)
	default:
		log.Warn(reason + "; resuming at sluice's checkpoints; " + next)
	}
	return p
}

// keepDamaged copies the file. Had it been renamed, it would look deleted after a crash.
func (ps *positions) keepDamaged(text []byte, cause error) {
	aside := ps.path + ".damaged"
	if fileio.ReplaceFile(aside, text) != nil {
		aside = "nowhere"
	}
	ps.log.Error("position file is corrupt; resuming at sluice's checkpoints", "file", ps.path, "err", cause, "kept as", aside)
}

// applyFile drops the checkpoints that the position file overrules. That is durable
// before the receipt is, and both before anything is read: an edit takes effect exactly once.
func (ps *positions) applyFile(find func() ([]found, error)) error {
	path := filepath.Join(ps.dir, overruledFile)
	before := loadState[[]string](path)
	var overruled []string
	drop := func(s *storedStream) {
		ps.drop(s, false)
		overruled = append(overruled, s.name)
	}
	for _, name := range before {
		if s := ps.stored.byName[name]; s != nil {
			drop(s)
		}
	}
	if ps.skipsAll() {
		for _, s := range ps.stored.byName {
			drop(s)
		}
	}
	if ps.precedence >= entriesWin && len(ps.stored.byName) > 0 {
		all, err := find()
		if err != nil {
			return err
		}
		for _, m := range all {
			for _, s := range ps.overruledOf(m) {
				drop(s)
			}
		}
	}
	if !slices.Equal(before, overruled) {
		if err := saveState(path, overruled); err != nil {
			return fmt.Errorf("apply position file %s: %w", ps.path, err)
		}
	}
	if ps.writer.receipt == loadState[receipt](ps.writer.receiptPath) {
		return nil
	}
	if err := saveState(ps.writer.receiptPath, ps.writer.receipt); err != nil && len(overruled) > 0 {
		return fmt.Errorf("apply position file %s: %w", ps.path, err)
	}
	return nil
}

// skipsAll reports whether the operator has asked to skip all that is unread, in rotated logs too.
func (ps *positions) skipsAll() bool {
	return ps.skipToEnd && ps.precedence == fileWins && len(ps.entries) == 0
}

// overruledOf lists the stored streams of a log if the position file contradicts them.
func (ps *positions) overruledOf(m found) []*storedStream {
	f := &tailFile{id: m.id, path: m.path}
	if _, listed := ps.entryOf(f); !listed && ps.precedence != fileWins {
		return nil
	}
	streams := ps.renumbered(f)
	for _, s := range ps.stored.byInode[m.id.Inode] {
		if !slices.Contains(streams, s) && s.isAt(m) {
			streams = append(streams, s)
		}
	}
	if slices.ContainsFunc(streams, ps.confirmed) {
		return nil
	}
	return streams
}
