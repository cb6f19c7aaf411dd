package inventory

import (
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	module       = "github.com/sluicehq/sluice/"
	objectKind   = module + "actors/controller.ObjectKind"
	resourceKind = module + "actors/controller.ResourceKind"
)

// The released API takes any string as a kind or a topic, so the compiler cannot refuse one that is
// not declared. The type checker finds them instead.
func TestEveryKindAndOwnTopicIsDeclared(t *testing.T) {
	tier.Long(t)
	used, roles := map[string]bool{}, map[Role]bool{}
	eachFile(t, func(file *ast.File, info *types.Info, at func(token.Pos) token.Position) {
		for node := range ast.Preorder(file) {
			if x, ok := node.(ast.Expr); ok && isKind(info.TypeOf(x)) && stringValue(info, x) != "" {
				kind, declared := KindOf(stringValue(info, x))
				if used[kind.Name] = true; !declared {
					t.Errorf("%s: add the kind %q to kinds.go, so that restores and standbys know it", at(x.Pos()), kind.Name)
				}
			}
			eachAssignment(node, info, func(name string, to types.Type, value ast.Expr) {
				if isKind(to) && info.TypeOf(value) == types.Typ[types.String] {
					t.Errorf("%s: a plain string is used as a kind; declare it as a controller.ObjectKind", at(value.Pos()))
				}
				if topic := leadingString(info, value); isOwnTopic(name, topic) {
					if roles[RoleOf(topic)] = true; RoleOf(topic) == Records {
						t.Errorf("%s: add the topic %s to topics.go", at(value.Pos()), topic)
					}
				}
			})
		}
	})
	for _, k := range kinds {
		if (k.Mark != "" || k.Name == OffsetGaps || k.Name == "delegation-token" || k.Name == "link-copy-back") && !used[k.Name] {
			t.Errorf("no code keeps objects of kind %q", k.Name)
		}
	}
	if !roles[Schemas] || !roles[Internal] || RoleOf(EventTopics.text) != Events || RoleOf(PositionTopics.text) != Positions {
		t.Errorf("a role has no topic: the code names %v, of %v", roles, ownTopics)
	}
}

func isKind(t types.Type) bool {
	_, named := t.(interface{ Obj() *types.TypeName })
	return named && (t.String() == objectKind || t.String() == resourceKind)
}

// isOwnTopic goes by the name that a value is assigned to, since topics have no type of their own.
func isOwnTopic(name, value string) bool {
	reserved := strings.HasPrefix(value, "_") || strings.HasPrefix(value, "sluice.")
	return reserved && strings.Contains(strings.ToLower(name), "topic")
}

// stringValue is "" unless x is a string constant.
func stringValue(info *types.Info, x ast.Expr) string {
	if value := info.Types[x].Value; value != nil && value.Kind() == constant.String {
		return constant.StringVal(value)
	}
	return ""
}

// leadingString is the constant that a concatenation begins with.
func leadingString(info *types.Info, x ast.Expr) string {
	if sum, ok := x.(*ast.BinaryExpr); ok && stringValue(info, x) == "" {
		return leadingString(info, sum.X)
	}
	return stringValue(info, x)
}

// eachAssignment visits the values that node gives to constants, variables, fields and parameters.
func eachAssignment(node ast.Node, info *types.Info, visit func(name string, to types.Type, value ast.Expr)) {
	assign := func(to, value ast.Expr) { visit(types.ExprString(to), info.TypeOf(to), value) }
	switch node := node.(type) {
	case *ast.ValueSpec:
		for i, value := range node.Values {
			assign(node.Names[i], value)
		}
	case *ast.AssignStmt:
		for i, value := range node.Rhs {
			assign(node.Lhs[i], value)
		}
	case *ast.CompositeLit:
		fields, _ := info.TypeOf(node).Underlying().(*types.Struct)
		for i, value := range node.Elts {
			if pair, ok := value.(*ast.KeyValueExpr); ok {
				assign(pair.Key, pair.Value)
			} else if fields != nil {
				visit(fields.Field(i).Name(), fields.Field(i).Type(), value)
			}
		}
	case *ast.CallExpr:
		if callee, ok := info.TypeOf(node.Fun).Underlying().(*types.Signature); ok {
			for i := range min(len(node.Args), callee.Params().Len()) {
				param := callee.Params().At(i)
				visit(types.ExprString(node.Fun)+" "+param.Name(), param.Type(), node.Args[i])
			}
		}
	}
}

// eachFile type-checks the packages that a node consists of.
func eachFile(t *testing.T, visit func(*ast.File, *types.Info, func(token.Pos) token.Position)) {
	const format = "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}{{if not .DepOnly}}{{range .GoFiles}}\t{{.}}{{end}}{{end}}"
	list := exec.Command("go", "list", "-export", "-deps", "-f", format, "./actors/...", "./internal/...", "./runtime/...")
	list.Dir, list.Stderr = "../../..", t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	positions, exports := token.NewFileSet(), map[string]string{}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	checker := types.Config{Importer: importer.ForCompiler(positions, "gc", open)}
	for line := range strings.Lines(string(out)) { // dependencies come first
		columns := strings.Split(strings.TrimSpace(line), "\t")
		path, dir := columns[0], columns[2]
		exports[path] = columns[1]
		var files []*ast.File
		for _, name := range columns[3:] {
			file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
		if _, err := checker.Check(path, positions, files, info); err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			visit(file, info, positions.Position)
		}
	}
}
