// Apicheck compares the exported Go API of two checkouts of a module. It fails for incompatible
// changes, and with -last also for new names outside the stable packages.
//
//	apicheck [-last] OLD_DIR NEW_DIR
//
// The apidiff command reports every type that moved to another package, even if an alias keeps
// its old name working or no program can name its package, and does not look at the fields and
// methods of such types. Apicheck compares them as if they had not moved.
package main

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	last := flag.Bool("last", false, "OLD_DIR is the last release: check the new names too")
	flag.Parse()
	if flag.NArg() != 2 {
		log.Fatal("usage: apicheck [-last] OLD_DIR NEW_DIR")
	}
	problems, err := check(flag.Arg(0), flag.Arg(1), *last)
	if err != nil {
		log.Fatal("apicheck: ", err)
	}
	if len(problems) > 0 {
		fmt.Println(strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

func check(oldDir, newDir string, last bool) (problems []string, err error) {
	before, oldErr := load(oldDir)
	after, newErr := load(newDir)
	if err = errors.Join(oldErr, newErr); err == nil && last {
		problems, err = unexplained(before, after, newDir)
	}
	if err != nil {
		return nil, err
	}
	labels := regexp.MustCompile(`^\./[^.]+\.|` + regexp.QuoteMeta(after.path) + `\.|` + exported)
	for _, change := range apidiff.Changes(before.merge(), after.merge()).Changes {
		message := labels.ReplaceAllString(change.Message, "")
		subject, what, _ := strings.Cut(message, ": ")
		// Earlier releases differ from each other in internal types and in what implements what, so only the last counts there.
		ignored := !last && strings.HasPrefix(what, "no longer implements") || internalType.MatchString(subject) && (!last || strings.HasPrefix(what, "old is comparable"))
		if !change.Compatible && !ignored {
			problems = append(problems, message+". This breaks programs: keep the old form, if need be as an alias or a forwarder.")
		}
	}
	return problems, nil
}

var internalType = regexp.MustCompile(`\binternal[/.]`)

type module struct {
	path    string
	folders map[string]*types.Package // all but commands and those with only tests
}

func importable(folder string) bool { return !strings.Contains("/"+folder+"/", "/internal/") }

// load returns the module in dir. It reads its declarations from
// source, which takes seconds; compiling a release takes minutes.
func load(dir string) (*module, error) {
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
	m := &module{list[0].Module.Path, map[string]*types.Package{}}
	for _, p := range list {
		if p.Name != "main" && len(p.Syntax) > 0 {
			m.folders[strings.TrimPrefix(p.PkgPath, m.path+"/")] = p.Types
		}
	}
	return m, nil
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

// exported begins the names in a merged package that programs can use.
const exported = "Exported:"

// merge moves all declarations into one package, as FOLDER.NAME. Within a package apidiff follows
// aliases, and pairs unexported types by where they are used; so are those below an internal/ here.
func (m *module) merge() *types.Package {
	all := types.NewPackage(m.path, "all")
	for folder, p := range m.folders {
		if importable(folder) {
			all.Scope().Insert(types.NewVar(token.NoPos, all, exported+folder, types.Typ[types.Bool])) // the package itself
		}
		for _, name := range p.Scope().Names() {
			label := folder + "." + name
			if importable(folder) && token.IsExported(name) {
				label = exported + label
			}
			switch o := p.Scope().Lookup(name).(type) {
			case *types.Const:
				all.Scope().Insert(types.NewConst(o.Pos(), all, label, o.Type(), o.Val()))
			case *types.Var:
				all.Scope().Insert(types.NewVar(o.Pos(), all, label, o.Type()))
			case *types.Func:
				all.Scope().Insert(types.NewFunc(o.Pos(), all, label, o.Signature()))
			case *types.TypeName:
				t := o.Type()
				if instance, ok := types.Unalias(t).(*types.Named); ok && o.IsAlias() && passesParameters(t.(*types.Alias), instance) {
					t = instance.Origin() // apidiff would compare a generic type with an instance
				}
				*o = *types.NewTypeName(o.Pos(), all, label, t) // in place, since its type points to it
				all.Scope().Insert(o)
			}
		}
	}
	return all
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
