package daemon_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	module       = "github.com/sluicehq/sluice"
	promisedList = "../../docs/reference/go-names.txt"
)

// To promise a name, add a line with the name alone, and run this test with SLUICE_ACCEPT=1.
func TestThePromisedGoNamesAreUpToDate(t *testing.T) {
	tier.Long(t)
	text, err := os.ReadFile(promisedList)
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	packages := compiledPackages(t, files)
	promised := map[types.Object]bool{}
	var completed strings.Builder
	for line := range strings.Lines(string(text)) {
		if line == "\n" || strings.HasPrefix(line, "#") {
			completed.WriteString(line)
			continue
		}
		name, was, _ := strings.Cut(strings.TrimSpace(line), " ")
		object := lookUp(packages, name)
		if object == nil {
			t.Errorf("%s is promised, and does not exist", name)
			continue
		}
		promised[object] = true
		is := declaration(object)
		if is != was && (was != "" || os.Getenv("SLUICE_ACCEPT") == "") {
			t.Errorf("%s is promised as %q, and is %q", name, was, is)
		}
		fmt.Fprintln(&completed, name, is)
	}
	if os.Getenv("SLUICE_ACCEPT") != "" && !t.Failed() {
		if err := os.WriteFile(promisedList, []byte(completed.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	for use, object := range usesInExamples(t, files, packages) {
		if object.Pkg() != nil && strings.HasPrefix(object.Pkg().Path(), module+"/") && !promised[object] {
			t.Errorf("%s: an example uses %s.%s, which is not promised", files.Position(use.Pos()), object.Pkg().Name(), object.Name())
		}
	}
}

// compiledPackages imports whatever the tests of this package depend on.
func compiledPackages(t *testing.T, files *token.FileSet) types.Importer {
	exports := map[string]string{}
	args := []string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", "."}
	args = append(args, strings.Fields(goTool(t, ".", "list", "-f", `{{join .XTestImports " "}}`, "."))...)
	for line := range strings.Lines(goTool(t, ".", args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	return importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
}

// lookUp finds PACKAGE.NAME or PACKAGE.TYPE.MEMBER, or returns nil.
func lookUp(packages types.Importer, name string) types.Object {
	parts := strings.Split(name, ".")
	pkg, err := packages.Import(module + "/" + parts[0])
	if err != nil || len(parts) < 2 {
		return nil
	}
	object := pkg.Scope().Lookup(parts[1])
	if object != nil && len(parts) > 2 {
		object, _, _ = types.LookupFieldOrMethod(object.Type(), true, pkg, parts[2])
	}
	return object
}

// declaration is what a program relies on. A struct may gain fields, but an interface that gains
// a method breaks those who implement it.
func declaration(object types.Object) string {
	short := func(t types.Type) string { return types.TypeString(t, (*types.Package).Name) }
	switch object.(type) {
	case *types.Const:
		return "const " + short(object.Type())
	case *types.TypeName:
		switch underlying := object.Type().Underlying().(type) {
		case *types.Struct:
			return "type struct"
		case *types.Interface:
			var methods []string
			for method := range underlying.Methods() {
				methods = append(methods, method.Name())
			}
			return "type interface{" + strings.Join(methods, "; ") + "}"
		default:
			return "type " + short(underlying)
		}
	}
	return short(object.Type())
}

func usesInExamples(t *testing.T, files *token.FileSet, packages types.Importer) map[*ast.Ident]types.Object {
	names, _ := filepath.Glob("example*_test.go") // the pattern is valid
	var examples []*ast.File
	for _, name := range append(names, "suites_test.go") {
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		examples = append(examples, file)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	if _, err := (&types.Config{Importer: packages}).Check("examples", files, examples, info); err != nil {
		t.Fatal(err)
	}
	return info.Uses
}
