package spooldir

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
)

// Two sources that mark the same files would each deliver only some of them. So a running source
// holds a lock on a claim, a file that says what it reads. Its name comes from the patterns: the
// second source with the same ones does not start. A file that different patterns match is left
// alone, and reported.

const (
	defaultTrackerDir = ".flumespool"
	claimsDir         = ".readers"
	claimBytesMax     = 1 << 20
	// A lock is tried for so long, as others take it briefly to see whether it is held.
	claimAttempts = 5
	claimPause    = 10 * time.Millisecond

	sharedRemedy = "give each source its own spoolDir or includePattern; to deliver files twice, use one source with two channels"
)

// claim is the content of such a file.
type claim struct {
	Source    string `json:"source"` // "a1.r1"
	PID       int    `json:"pid"`
	Dir       string `json:"dir"`
	Include   string `json:"include"`
	Ignore    string `json:"ignore"`
	Suffix    string `json:"suffix"`
	Recursive bool   `json:"recursive"`
	Markers   bool   `json:"markers"` // it leaves files as they are
}

func (c claim) String() string { return fmt.Sprintf("source %s of process %d", c.Source, c.PID) }

// claimPath lies in the spool directory, where every other source looks, unless this source
// changes nothing there.
func (s *spooldir) claimPath() string {
	dir, key := filepath.Join(s.dir, defaultTrackerDir), s.claim.Include+"\x00"+s.claim.Ignore
	if s.usesMarkers() && s.trackerDir != dir {
		dir, key = s.trackerDir, key+"\x00"+s.dir
	}
	return filepath.Join(dir, claimsDir, fmt.Sprintf("%.8x.meta", sha256.Sum256([]byte(key))))
}

// lockClaim fails if another source has the same claim. Where no lock can be had at all, as on
// some network file systems, the source runs without.
func (s *spooldir) lockClaim() (unlock func(), err error) {
	if s.compat {
		return func() {}, nil
	}
	if err := s.checkRivals(); err != nil {
		return nil, err
	}
	path := s.claimPath()
	f, err := lockFile(path)
	for attempt := 1; attempt < claimAttempts && (errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, os.ErrNotExist)); attempt++ {
		time.Sleep(claimPause)
		f, err = lockFile(path)
	}
	if errors.Is(err, syscall.EWOULDBLOCK) {
		other, _ := readLiveClaim(path)
		return nil, s.takenBy(other)
	}
	if err != nil {
		s.log.Warn("cannot lock the directory; a second source on it would go unnoticed", "err", err)
		return func() {}, nil
	}
	text, _ := json.Marshal(s.claim) // no value can fail
	_, err = f.Write(text)
	if err = errors.Join(err, f.Truncate(int64(len(text)))); err != nil {
		s.log.Warn("cannot write the directory's lock file", "err", err)
	}
	return func() {
		_ = os.Remove(path) // an unlocked claim means nothing
		_ = os.Remove(filepath.Dir(path))
		if dir := filepath.Dir(filepath.Dir(path)); dir != s.trackerDir {
			_ = syscall.Rmdir(dir)
		}
		unlockFile(f)
	}, nil
}

func (s *spooldir) takenBy(other claim) error {
	return fmt.Errorf("%v reads %s too, and each would get only some files; %s", other, s.dir, sharedRemedy)
}

// lockFile fails with os.ErrNotExist if the last holder has just removed the file.
func lockFile(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	locked, _ := f.Stat()
	if there, _ := os.Lstat(path); !os.SameFile(locked, there) {
		unlockFile(f)
		return nil, os.ErrNotExist
	}
	return f, nil
}

func unlockFile(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a forked child could keep it beyond Close
	_ = f.Close()
}

// readLiveClaim is false unless a running source holds the claim.
func readLiveClaim(path string) (c claim, live bool) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return c, false
	}
	defer unlockFile(f)
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
		return c, false
	}
	err = json.NewDecoder(io.LimitReader(f, claimBytesMax)).Decode(&c)
	return c, err == nil
}

// rival is another running source that would take files from this one, or miss them.
type rival struct {
	claim
	include, ignore interceptor.Matcher
}

// rivalsIn finds those whose spoolDir is dir, below s.dir.
func (s *spooldir) rivalsIn(dir string) []rival {
	if s.compat {
		return nil
	}
	own := s.claimPath()
	shared := filepath.Join(s.dir, dir, defaultTrackerDir, claimsDir)
	if dir != "." || filepath.Dir(own) == shared {
		return readRivals(shared, own, func(c claim) bool { return dir == "." || !c.Markers || !s.usesMarkers() })
	}
	// Sources that keep their markers apart each get every file.
	return append(
		readRivals(shared, own, func(c claim) bool { return !c.Markers }),
		readRivals(filepath.Dir(own), own, func(c claim) bool { return c.Dir == s.dir })...)
}

func readRivals(dir, own string, conflicts func(claim) bool) (rivals []rival) {
	entries, _ := os.ReadDir(dir) // mostly there is none
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if path == own {
			continue
		}
		c, live := readLiveClaim(path)
		if !live || !conflicts(c) {
			continue
		}
		include, includeErr := interceptor.CompileJava(c.Include)
		ignore, ignoreErr := interceptor.CompileJava(c.Ignore)
		if includeErr == nil && ignoreErr == nil {
			rivals = append(rivals, rival{c, include, ignore})
		}
	}
	return rivals
}

// checkRivals fails if a source with another claim file wants all the same files.
func (s *spooldir) checkRivals() error {
	for _, r := range s.rivalsIn(".") {
		if r.Include == s.claim.Include && r.Ignore == s.claim.Ignore {
			return s.takenBy(r.claim)
		}
	}
	return nil
}

// contested says that a rival wants the file too, and notes that for the listing.
func (s *spooldir) contested(rel string, rivals []rival) bool {
	name := filepath.Base(rel)
	for _, r := range rivals {
		if !strings.HasSuffix(name, r.Suffix) && s.full(r.include, name) && !s.full(r.ignore, name) {
			s.list.contested = fmt.Errorf("%s is not read, because %v wants it too; %s", filepath.Join(s.dir, rel), r.claim, sharedRemedy)
			return true
		}
	}
	return false
}
