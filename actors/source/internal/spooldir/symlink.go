package spooldir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/topologies"
)

// linkPolicy says which symbolic links are followed. Whoever may write the spool
// directory could otherwise have any file delivered that sluice may read.
type linkPolicy string

const (
	linksNever  linkPolicy = "never"
	linksOwner  linkPolicy = "owner" // the link's owner also owns the target
	linksAlways linkPolicy = "always"
)

func readLinkPolicy(settings topologies.Settings) linkPolicy {
	p := linkPolicy(strings.ToLower(settings.String("followSymlinks")))
	if p != linksNever && p != linksOwner && p != linksAlways {
		settings.Fail("followSymlinks", fmt.Sprintf("%q is not one of owner, always, never", p))
	}
	return p
}

// stat describes the file rel or, if that is a link which may be followed, its target.
// Callers compare what they open with the result, so a link cannot be swapped later.
func (p linkPolicy) stat(root *os.Root, rel string) (info fs.FileInfo, link bool, err error) {
	own, err := root.Lstat(rel)
	if err != nil || own.Mode()&fs.ModeSymlink == 0 {
		return own, false, err
	}
	if p == linksNever {
		return nil, true, errors.New("followSymlinks is never")
	}
	if info, err = os.Stat(filepath.Join(root.Name(), rel)); err != nil {
		return nil, true, err
	}
	if p == linksOwner && ownerOf(own) != ownerOf(info) {
		return nil, true, fmt.Errorf("the link belongs to user %d and its target to user %d; set followSymlinks = always if you trust everyone who can write spoolDir",
			ownerOf(own), ownerOf(info))
	}
	if again, err := root.Lstat(rel); err != nil || !os.SameFile(own, again) {
		return nil, true, fmt.Errorf("the link was replaced: %w", fs.ErrNotExist)
	}
	return info, true, nil
}

func ownerOf(info fs.FileInfo) uint32 { return info.Sys().(*syscall.Stat_t).Uid }

// openSpooled opens rel without blocking on a pipe. Only a link may lead out of root.
func openSpooled(root *os.Root, rel string, link bool) (*os.File, error) {
	const flags = os.O_RDONLY | syscall.O_NONBLOCK | syscall.O_NOCTTY
	if link {
		return os.OpenFile(filepath.Join(root.Name(), rel), flags, 0)
	}
	return root.OpenFile(rel, flags, 0)
}
