//go:build !linux

package badgerdb

import "os"

// fsyncCoversMaps is false because POSIX does not promise it. Badger syncs its log itself.
const fsyncCoversMaps = false

func adviseWillNeed(*os.File, int64, int64) {}

func dirtyPages(*os.File, int64, int) {}
