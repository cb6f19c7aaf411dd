// Package keyfile checks who can access a file that holds a secret key.
package keyfile

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// CheckPrivate refuses a key file that anyone but its owner can change, or that anyone but its
// owner and a group of this process can read. Kubernetes and Compose give a secret to a
// container's user through its group.
func CheckPrivate(path string, info fs.FileInfo) error {
	mode, allowed := info.Mode().Perm(), fs.FileMode(0o700)
	groups, _ := os.Getgroups() // without them only the primary group counts
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && slices.Contains(append(groups, os.Getegid()), int(stat.Gid)) {
		allowed |= 0o050
	}
	if mode&^allowed == 0 {
		return nil
	}
	return fmt.Errorf("other users can access %s (mode %04o): run chmod 600 %[1]s, or give it mode 440 and the node's group "+
		"(in Kubernetes: defaultMode 0440 and fsGroup)", path, mode)
}
