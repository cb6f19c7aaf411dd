//go:build !linux

package filelease

import "os"

// HasWriter knows nothing where there are no leases.
func HasWriter(*os.File) (open, known bool) { return false, false }
