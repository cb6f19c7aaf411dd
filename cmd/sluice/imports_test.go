package main

import (
	"go/ast"
	"go/token"
	"go/types"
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
	return forTests(pkg) || (folder == "e2e" || !forTests(imported)) && (within(folder) || slices.ContainsFunc(mayImport[folder], within))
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

// notConnectors are the packages below actors/source/internal and actors/sink/internal that the
// actors themselves need. The two java packages drive plugins, which are in no table.
var notConnectors = []string{
	"source/internal/batching", "source/internal/csvtext", "source/internal/java", "source/internal/wait",
	"sink/internal/java", "sink/internal/landed", "sink/internal/private", "sink/internal/rewrite",
}

func isConnector(pkg string) bool {
	name, _ := strings.CutPrefix(pkg, "actors/")
	return (strings.HasPrefix(name, "source/internal/") || strings.HasPrefix(name, "sink/internal/")) && !slices.Contains(notConnectors, name)
}

// importGraph has the packages of this module that the source of each imports.
func importGraph(t *testing.T) map[string][]string {
	imports := map[string][]string{}
	sources(t, func(name string, file *ast.File, _ func(ast.Node) token.Position) {
		for _, i := range file.Imports {
			full, _ := strconv.Unquote(i.Path.Value)
			if imported, ours := strings.CutPrefix(full, module+"/"); ours && !strings.HasSuffix(name, "_test.go") {
				imports[path.Dir(name)] = append(imports[path.Dir(name)], imported)
			}
		}
	})
	return imports
}

// One such import would link every program and test that shows a status with Iceberg, Arrow and the SQL drivers.
func TestTheAgentAndTheAdminAPIReachNoConnector(t *testing.T) {
	imports := importGraph(t)
	seen := map[string]bool{}
	var follow func(pkg, chain string)
	follow = func(pkg, chain string) {
		if isConnector(pkg) {
			t.Errorf("%s: pass the connector in, through actors/source/builtin or actors/sink/builtin", chain)
		} else if !seen[pkg] {
			seen[pkg] = true
			for _, imported := range imports[pkg] {
				follow(imported, chain+" imports "+imported)
			}
		}
	}
	for _, pkg := range []string{"actors/agent", "actors/source", "actors/sink", "runtime/admin", "runtime/internal/adminserver"} {
		if imports[pkg] == nil {
			t.Errorf("there is no package %s", pkg)
		}
		follow(pkg, pkg)
	}
}

func TestLightPackagesReachNoHeavyOnes(t *testing.T) {
	imports := importGraph(t)
	for _, rule := range []struct{ from, refused string }{
		{"runtime/admin", "actors/broker"},                      // a program with a Client must not link a broker
		{"runtime/node", "runtime/internal/adminserver"},        // the core must not depend on its HTTP layer
		{"runtime/config", "persistence"},                       // what only reads settings must not link the store
		{"runtime/config", "persistence/internal/compactguard"}, // nor Badger, which comes only with this package
		{"runtime/config", "actors/supervise"},                  // nor the actors
	} {
		from, refused := rule.from, rule.refused
		if imports[from] == nil || imports[refused] == nil {
			t.Errorf("there is no package %s or %s", from, refused)
		}
		reached := []string{from}
		for i := 0; i < len(reached); i++ {
			for _, imported := range imports[reached[i]] {
				if imported == refused {
					t.Errorf("%s reaches %s through %s", from, refused, reached[i])
				} else if !slices.Contains(reached, imported) {
					reached = append(reached, imported)
				}
			}
		}
	}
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

// Programs come to depend on whatever they can import, promised or not.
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

func TestNoTypeHasOverAHundredMethods(t *testing.T) {
	methods := map[string]int{}
	sources(t, func(name string, file *ast.File, _ func(ast.Node) token.Position) {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil && !strings.HasSuffix(name, "_test.go") {
				methods[path.Dir(name)+"."+strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
			}
		}
	})
	for name, n := range methods {
		if n > 100 {
			t.Errorf("%s has %d methods: split it into parts that own their fields", name, n)
		}
	}
}
