// Package datadir is a store's directory: its layout, lock, identity, format, data keys and checksums.
package datadir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Options are the fields of persistence.Options that concern files, with defaults filled in.
type Options struct {
	Log          *slog.Logger
	Faults       segment.Faults
	Keys         *encryption.Keyring
	Progress     func(step string, done, total int64)
	Verified     func(log string, batch []byte)
	SegmentBytes int64
	OpenFiles    int
	Offline      bool
	SkipChild    bool
	BootID       string
	DataDisks    []string
	MainDiskLogs []string
	MinFree      int64
}

// Dir is the store's directory: its layout, its lock, and the small files beside
// Badger and the segments. It works whether or not Badger can be opened.
// Its fields do not change once the store is open.
type Dir struct {
	Path string
	Options
	Files     *segment.Files // open segments of all logs
	Disks     *disks.Set
	Shared    *sharedlog.Log
	Cipher    *encryption.Cipher // nil: the store is not encrypted
	Lock      *os.File
	Format    Format
	ID        string
	Boot      [16]byte
	Restoring bool // in Restore.Finish only
	// ScanLogs, unless nil, says what each log would lose without Badger.
	ScanLogs func() []health.Doubt
}

func New(path string, opt Options) *Dir {
	dd := &Dir{Path: path, Options: opt, Files: segment.NewFiles(opt.OpenFiles), Shared: new(sharedlog.Log), Boot: bootID(opt.BootID)}
	dd.Disks = disks.New(disks.Env{
		Main: path, Listed: opt.DataDisks, Offline: opt.Offline, Log: opt.Log, Stat: space.Statfs,
		Reserve: func(size int64) int64 { return cmp.Or(opt.MinFree, space.DefaultReserve(size)) },
		Before:  func(op, path string) error { return segment.Before(opt.Faults, op, path) },
		Owner:   dd.owner,
	})
	return dd
}

func (dd *Dir) BadgerDir() string  { return filepath.Join(dd.Path, "badger") }
func (dd *Dir) SegmentDir() string { return filepath.Join(dd.Path, "segments") }

// writeFile replaces a small file: the old content or the new, never a mix.
func (dd *Dir) writeFile(name string, content []byte) error {
	return dd.replaceFile(name, filepath.Join(dd.Path, name+".new"), content)
}

func (dd *Dir) replaceFile(name, temp string, content []byte) error {
	syncDir := func(dir string) error { return segment.SyncDir(dd.Faults, dir) }
	return durable.File{Path: filepath.Join(dd.Path, name), Temp: temp, SyncDir: syncDir}.Replace(content)
}

func (dd *Dir) CloseSegments() {
	dd.Files.Close()
	dd.Shared.Close()
}

func (dd *Dir) AsideDir() string { return filepath.Join(dd.Path, "aside") }

func (dd *Dir) SpillDir() string { return filepath.Join(os.TempDir(), "sluice-aside-"+dd.ID) }

func (dd *Dir) SnapshotDir() string { return filepath.Join(dd.Path, "backup-links") }

func (dd *Dir) RemoveSnapshotLinks() error {
	dd.Disks.RemoveBackupLinks()
	return os.RemoveAll(dd.SnapshotDir())
}

// PackFolder is where the pack segments of the log in dir lie.
func PackFolder(dir string) string { return filepath.Join(dir, "packs") }

func GenerationFolder(dir string, number uint32) string {
	return filepath.Join(dir, fmt.Sprintf("g%08x", number))
}

// GenerationsIn lists the generations that have segments in the folder of a log,
// ascending.
func GenerationsIn(dir string) (numbers []uint32, err error) {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) {
		return nil, nil
	}
	for _, e := range entries {
		name, ok := bytes.CutPrefix([]byte(e.Name()), []byte("g"))
		if n, err := strconv.ParseUint(string(name), 16, 32); ok && err == nil && len(name) == 8 && e.IsDir() {
			numbers = append(numbers, uint32(n))
		}
	}
	return numbers, err
}

// RestoreMarker is the first file that a restore creates and the last that it removes. A
// directory that has it does not open. The restore holds a flock on it.
const RestoreMarker = "restore-incomplete"

// checkRestoreFinished refuses a directory that a restore has not finished.
func (dd *Dir) checkRestoreFinished() error {
	if _, err := os.Lstat(filepath.Join(dd.Path, RestoreMarker)); err == nil && !dd.Restoring {
		return errors.New("a restore into this directory is running or was interrupted: let it finish, or run sluice restore again")
	}
	return nil
}

func (dd *Dir) Broken(err error) error {
	return dd.DamagedStore("Badger cannot be opened: " + err.Error())
}

// DamagedStore is Damaged for one finding, described by what.
func (dd *Dir) DamagedStore(what string) error { return dd.Damaged(health.Doubt{What: what}) }

// Damaged returns the error for losses that concern the whole store, and what they may mean for each log.
func (dd *Dir) Damaged(losses ...health.Doubt) error {
	if dd.ScanLogs != nil {
		losses = append(losses, dd.ScanLogs()...)
	}
	return &health.ErrDamaged{Dir: dd.Path, Doubts: losses}
}

// RemoveLeftovers deletes from dir, which is Badger's or a copy of it, the files that the clean stop has not
// listed. A copy in two passes leaves them, and Badger would replay an old memtable's log, which brings
// deleted keys back. The caller has made sure that there was no start since that stop.
func (dd *Dir) RemoveLeftovers(dir string) error {
	b, _ := os.ReadFile(filepath.Join(dd.Path, "sums")) // CheckSums reports the error
	listed, ok := parseSums(b)
	if _, hasBadger := listed[filepath.Join("badger", "MANIFEST")]; !ok || !hasBadger { // sums follows no symbolic link
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		_, known := listed[filepath.Join("badger", f.Name())]
		if known || !f.Type().IsRegular() || !slices.Contains([]string{".mem", ".vlog", ".sst"}, filepath.Ext(f.Name())) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, f.Name())); err != nil {
			return err
		}
	}
	return nil
}

const (
	progressBytes = 1 << 20 // between two reports
	frameOverhead = 100     // about what a batch takes in segments besides its payload
)

// Pass is one reading of the store by Check or Repair, for Options.Progress. A nil one reports nothing.
type Pass struct {
	report                func(step string, done, total int64)
	step                  string
	done, reported, total int64
}

func (dd *Dir) BeginPass(step string) *Pass {
	if dd.Progress == nil {
		return nil
	}
	p := &Pass{report: dd.Progress, step: step}
	_ = filepath.Walk(dd.SegmentDir(), func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&fs.ModeSymlink != 0 {
			info, err = os.Stat(path)
		}
		if err == nil && !info.IsDir() {
			p.total += info.Size()
		}
		return nil // it is an estimate
	})
	p.report(step, 0, p.total)
	return p
}

// Read counts a batch of so many bytes.
func (p *Pass) Read(bytes int) {
	if p == nil {
		return
	}
	if p.done += int64(bytes) + frameOverhead; p.done-p.reported >= progressBytes {
		p.reported = p.done
		p.report(p.step, p.done, max(p.total, p.done))
	}
}
