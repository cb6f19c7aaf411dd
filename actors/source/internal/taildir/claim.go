package taildir

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

const (
	// sharedClaim replaces the name once two sources have read with one position file.
	sharedClaim   = "*"
	claimBytesMax = 4 << 10
)

// claim tells a source's predecessor from a second reader, where both name one position file.
// A source that moves to another store, as when an agent's file is split, resumes at the
// positions of the first. It must never take those of the second.
//
// The claim is a file beside the position file. It has the AGENT.SOURCE that ran last, which
// locks it while it runs.
type claim struct {
	path   string // "" for a position file that the operator did not name
	source string
	// contested says that the start has found the positions of a second reader.
	contested bool
}

func newClaim(positionFile, source string) claim {
	dir, name := filepath.Split(positionFile)
	return claim{path: filepath.Join(dir, "."+name+".sluice"), source: source}
}

// holder is "" if there is no claim, or it cannot be read.
func (c claim) holder() string {
	text, _ := bounded.ReadRegular(c.path, claimBytesMax)
	return string(text)
}

// succeeds reports whether the source that wrote the position file is this one's predecessor.
// Without a claim, only a source that has no positions of its own assumes so.
func (c claim) succeeds(newStore bool) bool {
	if c.path == "" {
		return false
	}
	if f, err := os.OpenFile(c.path, os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil {
		defer func() { _ = f.Close() }()
		if lockedByOther(f, syscall.LOCK_SH) {
			return false
		}
	}
	holder := c.holder()
	return holder == c.source || holder == "" && newStore
}

// hold makes the claim until release is called. It reports no error, since the write of the
// position file meets the same one.
func (c claim) hold() (release func()) {
	if c.path == "" || os.MkdirAll(filepath.Dir(c.path), 0o755) != nil {
		return func() {}
	}
	f, err := os.OpenFile(c.path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o644)
	if err != nil {
		return func() {}
	}
	before, holder := c.holder(), c.source
	if lockedByOther(f, syscall.LOCK_EX) || c.contested || before == sharedClaim {
		holder = sharedClaim
	}
	if holder != before {
		_, _ = f.WriteAt([]byte(holder), 0)
		_ = f.Truncate(int64(len(holder)))
		_ = f.Sync()
	}
	return func() {
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // a child process may share f until its exec
		_ = f.Close()
	}
}

// lockedByOther locks f if it can. A file system without locks shows no other holder.
func lockedByOther(f *os.File, how int) bool {
	return errors.Is(syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}
