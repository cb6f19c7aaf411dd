//go:build !linux

package local

import (
	"os"
	"syscall"
)

// syncData makes the bytes and the length of f durable.
func syncData(f *os.File) error { return f.Sync() }

// beginWriteOut leaves it to the system when bytes go to the disk.
func beginWriteOut(*os.File, int64, int64) {}

const errNoAttribute = syscall.ENOATTR
