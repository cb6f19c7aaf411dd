package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	module     = "github.com/sluicehq/sluice"
	protoactor = "github.com/asynkron/protoactor-go"
)

// The image holds nothing but the binary: hdfs.timeZone and TZ would be refused, or
// silently mean UTC.
func TestTheBinaryBringsItsOwnTimeZones(t *testing.T) {
	tier.Medium(t)
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(strings.Fields(string(out)), "time/tzdata") {
		t.Error("time/tzdata is not a part of it")
	}
}

type sourceFile struct {
	name string // from the root of the repository
	file *ast.File
}

var sourcePositions = token.NewFileSet()

// parsedSources are parsed once for all the tests that look at them.
var parsedSources = sync.OnceValues(func() (all []sourceFile, err error) {
	root := os.DirFS(filepath.Join("..", ".."))
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules") {
			return fs.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(sourcePositions, name, text, parser.SkipObjectResolution|parser.ParseComments)
		all = append(all, sourceFile{name, file})
		return err
	})
	return all, err
})

// sources calls look with every Go file of the repository.
func sources(t *testing.T, look func(path string, file *ast.File, at func(ast.Node) token.Position)) {
	t.Helper()
	all, err := parsedSources()
	if err != nil || len(all) < 20 {
		t.Fatalf("looked at %d files: %v", len(all), err)
	}
	for _, s := range all {
		look(s.name, s.file, func(n ast.Node) token.Position { return sourcePositions.Position(n.Pos()) })
	}
}

// importName is the name under which file uses the package at path, "" when it
// does not.
func importName(file *ast.File, path string) string {
	for _, i := range file.Imports {
		if p, _ := strconv.Unquote(i.Path.Value); p == path {
			if i.Name != nil {
				return i.Name.Name
			}
			return path[strings.LastIndexByte(path, '/')+1:]
		}
	}
	return ""
}

// selected calls found for each use of pkg.name in file.
func selected(file *ast.File, pkg string, names []string, found func(*ast.SelectorExpr)) {
	ast.Inspect(file, func(n ast.Node) bool {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		x, isName := s.X.(*ast.Ident)
		for _, name := range names {
			if s.Sel.Name == name && (pkg == "" || isName && x.Name == pkg) {
				found(s)
			}
		}
		return true
	})
}

// The state of an actor belongs to it alone. Where a lock seems to be needed, a
// message is missing.
func TestNoActorHasALock(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		if pkg := importName(file, "sync"); pkg != "" && strings.HasPrefix(path, "actors/") && strings.HasSuffix(path, "/actor.go") {
			selected(file, pkg, []string{"Mutex", "RWMutex"}, func(s *ast.SelectorExpr) {
				t.Errorf("%s: a %s in an actor", at(s), s.Sel.Name)
			})
		}
	})
}

// Protoactor's futures race when they time out; internal/ask waits instead.
func TestNobodyUsesProtoactorsFutures(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		if importName(file, protoactor+"/actor") == "" {
			return
		}
		selected(file, "", []string{"RequestFuture", "NewFuture", "AwaitFuture", "ReenterAfter", "StopFuture", "PoisonFuture"}, func(s *ast.SelectorExpr) {
			t.Errorf("%s: %s is a future of protoactor; ask with internal/ask", at(s), s.Sel.Name)
		})
	})
}

// What happens before main is seen by nobody: tables are literals, and main says
// what is started. The one exception is runtime/daemon/storecheck.go, whose variable
// initializer must end the store-checking child before an embedder's main runs.
func TestNoPackageHasAnInit(t *testing.T) {
	sources(t, func(_ string, file *ast.File, at func(ast.Node) token.Position) {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s: func init", at(f))
			}
		}
	})
}

// A test that sleeps and hopes is slow and fails on a busy machine. Inside
// synctest.Test the clock is the test's own, and sleeping takes no time.
func TestNoTestSleepsOutsideABubble(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		pkg := importName(file, "time")
		if pkg == "" || !strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "e2e/") || importName(file, "testing/synctest") != "" {
			return
		}
		selected(file, pkg, []string{"Sleep"}, func(s *ast.SelectorExpr) {
			t.Errorf("%s: time.Sleep in a test; wait for what is meant, or use testing/synctest", at(s))
		})
	})
}

// Protoactor is frozen and has traps, so few packages know it.
func TestOnlyActorsKnowProtoactor(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		for _, may := range []string{"actors/", "internal/ask/", "internal/ask_test.go", "runtime/transport/", "runtime/node/", "runtime/internal/servicetest/"} {
			if strings.HasPrefix(path, may) {
				return
			}
		}
		for _, i := range file.Imports {
			if p, _ := strconv.Unquote(i.Path.Value); strings.HasPrefix(p, protoactor) {
				t.Errorf("%s: imports %s", at(i), p)
			}
		}
	})
}

// An upgrade of Badger is reviewed in these two packages alone.
func TestOnlyTwoPackagesKnowBadger(t *testing.T) {
	sources(t, func(path string, file *ast.File, at func(ast.Node) token.Position) {
		may := []string{"persistence/internal/badgerdb", "persistence/internal/compactguard"}
		if slices.Contains(may, filepath.Dir(path)) || strings.HasSuffix(path, "_test.go") {
			return
		}
		for _, i := range file.Imports {
			if strings.Contains(i.Path.Value, "github.com/dgraph-io/badger") {
				t.Errorf("%s: imports Badger; use persistence/internal/badgerdb", at(i))
			}
		}
	})
}
