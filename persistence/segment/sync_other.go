//go:build !linux

package segment

import "os"

// Fdatasync makes the content of f durable.
func Fdatasync(f *os.File) error { return f.Sync() }
