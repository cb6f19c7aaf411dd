//go:build !linux

package journald

import "os"

func enlarge(*os.File) {}
