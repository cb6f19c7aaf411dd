//go:build !linux

package flumelog

import "os"

// hasWriter needs Linux's leases.
func hasWriter(*os.File) (open, known bool) { return false, false }
