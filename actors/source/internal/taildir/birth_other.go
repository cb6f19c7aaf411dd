//go:build !linux

package taildir

import "os"

func birthOf(*os.File) int64 { return 0 }
