package compactguard

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"

	badger "github.com/dgraph-io/badger/v4"
)

const badgerModule = "github.com/dgraph-io/badger/v4"

// checkedVersion is the Badger whose source the store's hooks were checked with.
// CONTRIBUTING.md lists what to read before changing it.
const checkedVersion = "v4.9.6"

// declaredVersion is set with -ldflags=-X by a build that has no module information, such as Bazel's.
var declaredVersion string

// CheckBadger returns an error unless this program was built with the checked version of Badger.
// Go picks the highest version that any module of a program requires.
func CheckBadger() error {
	info, _ := debug.ReadBuildInfo()
	open := runtime.FuncForPC(reflect.ValueOf(badger.Open).Pointer())
	source, _ := open.FileLine(open.Entry())
	if err := checkBuild(info, source, declaredVersion); err != nil {
		return err
	}
	if !installHook() {
		return errors.New("this program's Badger was modified: it lacks the hook into its MANIFEST; build with an unchanged " + badgerModule + " " + checkedVersion)
	}
	return nil
}

// checkBuild is given the path of a source file of Badger, and info, which may be nil.
func checkBuild(info *debug.BuildInfo, source, declared string) error {
	linked := linkedBadger(info, source, declared)
	switch linked {
	case badgerModule + " " + checkedVersion:
		return nil
	case "":
		return fmt.Errorf("cannot tell which Badger this program was built with, and only %[1]s is safe: build it with Go modules, or with Badger %[1]s and -ldflags=-X=%[2]s.declaredVersion=%[1]s",
			checkedVersion, reflect.TypeFor[Guard]().PkgPath())
	}
	return fmt.Errorf("this program was built with %s, but the store depends on internals of Badger %[2]s and could lose data with any other: put \"replace %[3]s => %[3]s %[2]s\" in go.mod and build again",
		linked, checkedVersion, badgerModule)
}

// linkedBadger returns a module and its version, or a directory; "" if the build does not tell.
func linkedBadger(info *debug.BuildInfo, source, declared string) string {
	if info == nil {
		info = new(debug.BuildInfo)
	}
	for _, m := range info.Deps {
		if m.Path != badgerModule {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		return strings.TrimSpace(m.Path + " " + m.Version)
	}
	if declared != "" {
		return badgerModule + " " + declared
	}
	if !strings.HasSuffix(info.Path, ".test") {
		return ""
	}
	// A test binary lists no dependencies, but the module cache has the version in its paths.
	dir := path.Dir(source)
	if _, version, ok := strings.Cut(dir, badgerModule+"@"); ok {
		return badgerModule + " " + version
	}
	if strings.HasSuffix(dir, "vendor/"+badgerModule) {
		return badgerModule + " " + checkedVersion // unknown, but the program itself will be checked
	}
	return dir
}
