package jvm

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // for host.jar
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
)

//go:generate host/build.sh

//go:embed host/host.jar
var hostJar []byte

// installHost returns the path of a copy of the host. All of a user's JVMs share one, so a
// killed node leaves nothing behind that adds up.
func installHost() (string, error) {
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("sluice-java-%d", os.Geteuid()))
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || int(stat.Uid) != os.Geteuid() || !info.IsDir() || info.Mode().Perm()&0o022 != 0 {
		return "", fmt.Errorf("%s is not a directory that only this user can write to", dir)
	}
	sum := sha256.Sum256(hostJar)
	path := filepath.Join(dir, fmt.Sprintf("host-%x.jar", sum[:8]))
	if have, err := os.ReadFile(path); err == nil && bytes.Equal(have, hostJar) {
		return path, nil
	}
	return path, durable.File{Path: path}.Replace(hostJar)
}
