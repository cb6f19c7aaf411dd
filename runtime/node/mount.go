package node

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// mountID names a directory as this machine has it mounted now, or is "" if it cannot. A clone of
// the block device has the same files, but another device number or kernel.
func mountID(dir string) string {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return ""
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil { // only Linux has it
		host, _ := os.Hostname()
		boot = []byte(host)
	}
	return fmt.Sprintf("%s %d %d %s", bytes.TrimSpace(boot), stat.Dev, stat.Ino, fileID(dir))
}
