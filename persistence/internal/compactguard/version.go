package compactguard

import (
	"cmp"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

const badgerModule = "github.com/dgraph-io/badger/v4"

// CheckedVersion is the Badger whose source the store's hooks were checked with.
// CONTRIBUTING.md lists what to read before changing it.
const CheckedVersion = "v4.9.6"

// declaredVersion is set with -ldflags=-X by a build that has no module information, such as Bazel's.
var declaredVersion string

// An undo writes these fields of a table back to the MANIFEST, and would lose any other.
// The compiler's error quotes the tag.
var _ = struct {
	Level       uint8 `fix:"sluice does not support this Badger: go mod edit -replace github.com/dgraph-io/badger/v4=github.com/dgraph-io/badger/v4@v4.9.6"`
	KeyID       uint64
	Compression options.CompressionType
}(badger.TableManifest{})

// Checked reports whether this program is known to have CheckedVersion. Go picks the highest
// version that any module of a program requires, and Badger has no constant that tells it.
var Checked = sync.OnceValue(func() bool {
	info, _ := debug.ReadBuildInfo()
	open := runtime.FuncForPC(reflect.ValueOf(badger.Open).Pointer())
	source, _ := open.FileLine(open.Entry())
	return isChecked(info, source, declaredVersion)
})

// isChecked is given the path of a source file of Badger, and info, which may be nil.
func isChecked(info *debug.BuildInfo, source, declared string) bool {
	info = cmp.Or(info, new(debug.BuildInfo))
	for _, m := range info.Deps {
		if m.Path == badgerModule {
			m = cmp.Or(m.Replace, m)
			return m.Path == badgerModule && m.Version == CheckedVersion
		}
	}
	// A test binary lists no dependencies, but the module cache has the version in its paths.
	return declared == CheckedVersion || strings.HasSuffix(info.Path, ".test") && strings.Contains(source, badgerModule+"@"+CheckedVersion+"/")
}
