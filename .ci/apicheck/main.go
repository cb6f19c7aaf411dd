// Apicheck runs apidiff on two checkouts of a module and prints the incompatible changes.
//
//	apicheck OLD_DIR NEW_DIR
//
// The apidiff command reports every type that moved to another package, even if an alias
// keeps its old name working, and then does not look at its fields and methods. Apicheck
// compares such a type as if it had not moved.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: apicheck OLD_DIR NEW_DIR")
		os.Exit(2)
	}
	broken, err := incompatible(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(2)
	}
	for _, message := range broken {
		fmt.Println("-", message)
	}
}

func incompatible(oldDir, newDir string) (broken []string, err error) {
	before, err := load(oldDir)
	if err != nil {
		return nil, err
	}
	after, err := load(newDir)
	if err != nil {
		return nil, err
	}
	for _, old := range before.Packages {
		if i := slices.IndexFunc(after.Packages, func(p *types.Package) bool { return p.Path() == old.Path() }); i >= 0 {
			undoMoves(old, after.Packages[i])
		}
	}
	for _, change := range apidiff.ModuleChanges(before, after).Changes {
		if !change.Compatible {
			broken = append(broken, change.Message)
		}
	}
	return broken, nil
}

// load returns the importable packages of the module in dir. It reads their declarations from
// source, which takes seconds; compiling a release takes minutes.
func load(dir string) (*apidiff.Module, error) {
	mode := packages.NeedName | packages.NeedTypes | packages.NeedModule | packages.NeedSyntax | packages.NeedImports | packages.NeedDeps
	list, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, ParseFile: parseDeclarations}, "./...")
	if err != nil {
		return nil, err
	}
	packages.Visit(list, nil, func(p *packages.Package) {
		p.Errors = slices.DeleteFunc(p.Errors, func(e packages.Error) bool { return unusedImport.MatchString(e.Msg) })
	})
	if packages.PrintErrors(list) > 0 || len(list) == 0 {
		return nil, errors.New("cannot load the packages in " + dir)
	}
	module := &apidiff.Module{Path: list[0].Module.Path}
	for _, p := range list {
		if p.Name != "main" && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			module.Packages = append(module.Packages, p.Types)
		}
	}
	return module, nil
}

// unusedImport is the error for an import that only the bodies of functions use.
var unusedImport = regexp.MustCompile(`imported (as \w+ )?and not used`)

// parseDeclarations replaces each function's body with an endless loop, which suits any signature.
func parseDeclarations(files *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
			fn.Body.List = []ast.Stmt{&ast.ForStmt{Body: &ast.BlockStmt{}}}
		}
	}
	return file, nil
}

// undoMoves finds the types that old defined and that current only has an alias for, and
// relabels each as defined in current.
func undoMoves(old, current *types.Package) {
	for _, name := range old.Scope().Names() {
		was, _ := old.Scope().Lookup(name).(*types.TypeName)
		is, _ := current.Scope().Lookup(name).(*types.TypeName)
		if was == nil || is == nil || !was.Exported() || was.IsAlias() || !is.IsAlias() {
			continue
		}
		if moved, ok := types.Unalias(is.Type()).(*types.Named); ok && moved.Obj().Pkg() != current {
			origin := moved.Origin()
			*origin.Obj() = *types.NewTypeName(origin.Obj().Pos(), current, name, origin)
			if passesParameters(is.Type().(*types.Alias), moved) {
				*is = *origin.Obj() // apidiff would compare a generic type with an instance
			}
		}
	}
}

// passesParameters reports whether alias is generic and has the form A[P, Q] = T[P, Q], with T's constraints.
func passesParameters(alias *types.Alias, instance *types.Named) bool {
	params := alias.TypeParams()
	for i := range params.Len() {
		if i >= instance.TypeArgs().Len() || instance.TypeArgs().At(i) != params.At(i) ||
			!types.Identical(params.At(i).Constraint(), instance.TypeParams().At(i).Constraint()) {
			return false
		}
	}
	return params.Len() > 0 && params.Len() == instance.TypeArgs().Len()
}
