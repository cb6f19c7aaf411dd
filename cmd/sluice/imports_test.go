package main

import (
	"go/ast"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mayImport says what each top-level folder imports besides itself. Nothing imports e2e.
var mayImport = map[string][]string{
	"internal":    {"persistence/record"},
	"persistence": {"internal"},
	"topologies":  {"internal", "persistence/record"},
	"actors":      {"internal", "persistence", "topologies"},
	"runtime":     {"internal", "persistence", "topologies", "actors"},
	"cmd":         {"internal", "persistence", "topologies", "actors", "runtime"},
	"e2e":         {"internal"},
}

// forTests reports whether only tests may import the package: sinktest, brokertest and the like.
func forTests(pkg string) bool {
	return strings.HasPrefix(pkg, "internal/testing/") || strings.HasSuffix(pkg, "test") && pkg != "cmd/sluice/internal/topotest"
}

func importAllowed(pkg, imported string) bool {
	folder, _, _ := strings.Cut(pkg, "/")
	within := func(dir string) bool { return strings.HasPrefix(imported+"/", dir+"/") }
	return forTests(pkg) || !forTests(imported) && (within(folder) || slices.ContainsFunc(mayImport[folder], within))
}

func TestImportsGoDownTheLayers(t *testing.T) {
	sources(t, func(name string, file *ast.File, at func(ast.Node) token.Position) {
		if strings.HasSuffix(name, "_test.go") {
			return
		}
		for _, i := range file.Imports {
			full, _ := strconv.Unquote(i.Path.Value)
			if imported, ours := strings.CutPrefix(full, module+"/"); ours && !importAllowed(path.Dir(name), imported) {
				t.Errorf("%s: imports %s, against the layers in CONTRIBUTING.md", at(i), imported)
			}
		}
	})
}

// Tests may use the libraries, as a check that is independent of the table.
func TestOnlyTheCodecTableImportsCompressionLibraries(t *testing.T) {
	const table = "internal/encoding/compression"
	library := regexp.MustCompile(`\b(compress|p?gzip|zlib|snappy|lz4|zstd|bzip2|brotli|xz|lzo)\b`)
	sources(t, func(name string, file *ast.File, at func(ast.Node) token.Position) {
		if pkg := path.Dir(name); pkg == table || forTests(pkg) || strings.HasSuffix(name, "_test.go") {
			return
		}
		for _, i := range file.Imports {
			if library.MatchString(i.Path.Value) {
				t.Errorf("%s: imports %s; use or add a codec in %s", at(i), i.Path.Value, table)
			}
		}
	})
}

func TestTheLayersRefuseImportsThatGoUp(t *testing.T) {
	for pkg, imported := range map[string]string{
		"internal/backoff": "persistence", "persistence": "topologies", "topologies/load": "persistence/segment",
		"actors/sink": "runtime/node", "runtime/node": "actors/sink/sinktest", "cmd/sluice": "internal/testing/tier", "other": "internal/task",
		"runtime/admin": "cmd/sluice/internal/kubernetes", "internal/pipeline/filter": "runtime/admin",
	} {
		if importAllowed(pkg, imported) {
			t.Errorf("%s may import %s", pkg, imported)
		}
	}
}

// Every name in an importable package is a promise to keep it working.
func TestImportablePackagesAreListed(t *testing.T) {
	const list = "testdata/importable.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if folder, names, ok := strings.Cut(line, ":"); ok && !strings.HasPrefix(line, "#") {
			for name := range strings.FieldsSeq(names) {
				found[path.Join(folder, name)] = false
			}
		}
	}
	sources(t, func(name string, file *ast.File, _ func(ast.Node) token.Position) {
		if strings.HasSuffix(name, "_test.go") || file.Name.Name == "main" || strings.Contains("/"+name, "/internal/") {
			return
		}
		pkg := path.Dir(name)
		if _, listed := found[pkg]; !listed {
			t.Errorf("%s can be imported by other programs: put it below an internal/, or name it in %s", pkg, list)
		}
		found[pkg] = true
	})
	for pkg, exists := range found {
		if !exists {
			t.Errorf("%s names %s, which does not exist", list, pkg)
		}
	}
}
