// Package socketpath works around the length limit of Unix socket addresses.
package socketpath

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
)

// maxBytes is below what every Unix takes for a socket's path.
const maxBytes = 100

// Short returns another name of path that fits a socket address. It is valid until done is called.
func Short(path string) (short string, done func(), err error) {
	if len(path) <= maxBytes {
		return path, func() {}, nil
	}
	if runtime.GOOS != "linux" {
		return "", nil, fmt.Errorf("%s: a socket's path has at most %d bytes here", path, maxBytes)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	short = "/proc/self/fd/" + strconv.Itoa(int(dir.Fd())) + "/" + filepath.Base(path)
	return short, func() { _ = dir.Close() }, nil
}
