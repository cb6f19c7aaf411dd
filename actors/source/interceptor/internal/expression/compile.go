package expression

import (
	"errors"
	"fmt"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/vm"

	"github.com/sluicehq/sluice/internal/pipeline/exprlib"
	"github.com/sluicehq/sluice/topologies"
)

// The limits of one expression.
const (
	sourceMax = 16 << 10 // bytes
	nodesMax  = 2000
)

// The functions that instrumenter adds. No expression can spell these names.
const (
	callParsedBody = "parsed body"
	callIterate    = "count iteration"
	callCharge     = "count memory"
)

// program is a compiled expression.
type program struct {
	property, source string
	code             *vm.Program
	usesBody         bool
	copies           bool     // its result is a field as it stands
	headers          []string // that it names
}

// compile compiles a property, or records in s why it cannot.
func (in *Interceptor) compile(s topologies.Settings, property string, result expr.Option) *program {
	p := &program{property: property, source: s.String(property)}
	if len(p.source) > sourceMax {
		s.Fail(property, fmt.Sprintf("the expression is longer than %d KiB; split it over several interceptors", sourceMax>>10))
		return nil
	}
	b := &in.budget
	options := []expr.Option{
		expr.Env(&variables{}), expr.MaxNodes(nodesMax), exprlib.Date(in.zone, &in.times), exprlib.Now(in.zone),
		// The library's own indent the text, and round integers to float64.
		expr.Function("toJSON", func(args ...any) (any, error) { return b.toJSON(args[0]) }, new(func(any) string)),
		expr.Function("fromJSON", func(args ...any) (any, error) { return b.fromJSON(args[0].(string)) }, new(func(string) any)),
	}
	// Types are checked on the expression as written: the added calls hide them.
	_, err := expr.Compile(p.source, append(options, result)...)
	patch := &instrumenter{}
	if err == nil {
		p.code, err = expr.Compile(p.source, append(options, expr.Patch(patch),
			expr.Function(callParsedBody, in.parsedBody), expr.Function(callIterate, b.iterate), expr.Function(callCharge, b.charge))...)
	}
	if err == nil && patch.usesEnv {
		err = errors.New("$env is not available; use body, headers and json")
	}
	if err != nil {
		why := "the expression is not valid" // the library's messages quote it
		if v, _ := s.Value(property); !v.Secret {
			why = p.describe(err)
		}
		s.Fail(property, why)
		return nil
	}
	switch p.code.Node().(type) {
	case *ast.MemberNode, *ast.ChainNode:
		p.copies = true
	}
	p.usesBody, p.headers = patch.usesBody, patch.headers
	in.usesHeaders = in.usesHeaders || patch.usesHeaders
	return p
}

// describe is err in one line, with its place in the expression.
func (p *program) describe(err error) string {
	placed, ok := errors.AsType[*file.Error](err)
	if !ok {
		return clip(err.Error(), 200)
	}
	return fmt.Sprintf("%s, at character %d of the expression", clip(placed.Message, 200), min(placed.From+1, len([]rune(p.source))))
}

func clip(s string, n int) string {
	if len(s) > n {
		return s[:n] + "…"
	}
	return s
}

// allocating are the built-in functions whose results take new memory. The library counts only
// what some of them add to their input, so upper(body) in a loop would have no bound.
var allocating = map[string]bool{
	"upper": true, "lower": true, "string": true, "replace": true, "repeat": true, "join": true, "toBase64": true, "fromBase64": true,
	"split": true, "splitAfter": true, "keys": true, "values": true, "toPairs": true, "fromPairs": true, "merge": true, "reverse": true,
	"uniq": true, "concat": true, "flatten": true, "sort": true, "sortBy": true, "map": true, "filter": true, "groupBy": true,
}

// instrumenter adds the calls that enforce a budget, as the library has no limit on work.
type instrumenter struct {
	usesHeaders, usesBody, usesEnv bool
	headers                        []string
}

// Visit implements ast.Visitor. Children come before their parent.
func (v *instrumenter) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		v.usesHeaders, v.usesEnv = v.usesHeaders || n.Value == "headers", v.usesEnv || n.Value == "$env"
		v.usesBody = v.usesBody || n.Value == "body" || n.Value == "json"
		if n.Value == "json" {
			*node = call(n, callParsedBody)
		}
	case *ast.MemberNode:
		of, _ := n.Node.(*ast.IdentifierNode)
		if name, ok := n.Property.(*ast.StringNode); ok && of != nil && of.Value == "headers" {
			v.headers = append(v.headers, name.Value)
		}
	case *ast.PredicateNode: // the body of every loop
		n.Node = call(n.Node, callIterate, n.Node)
	case *ast.BuiltinNode:
		if allocating[n.Name] {
			*node = call(n, callCharge, n)
		}
	case *ast.BinaryNode:
		if n.Operator == "+" {
			*node = call(n, callCharge, n)
		}
	}
}

func call(at ast.Node, name string, args ...ast.Node) ast.Node {
	c := &ast.CallNode{Callee: &ast.IdentifierNode{Value: name}, Arguments: args}
	c.SetLocation(at.Location())
	return c
}
