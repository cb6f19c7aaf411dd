package filter

import (
	"fmt"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser"
)

// The functions that instrumenter adds. No expression can spell these names.
const (
	callParsedBody = "parsed body"
	callIterate    = "count iteration"
	callCharge     = "count memory"
	callCheckTime  = "check time"
	callSplitInput = "check split"
	callCutset     = "check trim"
	callUniqInput  = "check uniq"
	callMatches    = "match pattern"
)

// precheck refuses what would be costly even to compile, and compiles the regular expressions.
func precheck(source string) (_ map[string]*pattern, err error) {
	tree, err := parser.Parse(source)
	if err != nil {
		return nil, err
	}
	defer func() { // a walk cannot be stopped otherwise
		if r := recover(); r != nil {
			refusal, ok := r.(*file.Error)
			if !ok {
				panic(r)
			}
			err = refusal
		}
	}()
	v := &prechecker{patterns: map[string]*pattern{}}
	ast.Walk(&tree.Node, v)
	return v.patterns, nil
}

type prechecker struct {
	nodes    int
	patterns map[string]*pattern
}

// Visit implements ast.Visitor.
func (v *prechecker) Visit(node *ast.Node) {
	refuse := func(at ast.Node, why string) { panic(&file.Error{Location: at.Location(), Message: why}) }
	// Counted here, not by the parser: a < b < c holds b twice, so nesting doubles the tree.
	if v.nodes++; v.nodes > nodesMax {
		refuse(*node, fmt.Sprintf("the filter has more than %d terms", nodesMax))
	}
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		if n.Value == "$env" {
			refuse(n, "$env is not available")
		}
	case *ast.BinaryNode:
		if n.Operator != "matches" {
			return
		}
		literal, ok := n.Right.(*ast.StringNode)
		if !ok {
			refuse(n.Right, "matches needs a pattern in quotes")
		}
		p, err := compilePattern(literal.Value)
		if err != nil {
			refuse(literal, err.Error())
		}
		v.patterns[literal.Value] = p
	}
}

// selecting are the built-in functions that return a number, a boolean or a part of their input.
var selecting = map[string]bool{
	"len": true, "all": true, "any": true, "none": true, "one": true, "count": true, "find": true, "findLast": true,
	"first": true, "last": true, "get": true, "take": true, "trim": true, "trimPrefix": true, "trimSuffix": true,
}

// instrumenter adds the calls that enforce a budget. The library has no limit on work, and counts
// memory for only some operations.
type instrumenter struct{}

// Visit implements ast.Visitor. Children come before their parent.
func (instrumenter) Visit(node *ast.Node) {
	switch n := (*node).(type) {
	case *ast.IdentifierNode:
		if n.Value == "json" {
			*node = call(n, callParsedBody)
		}
	case *ast.PredicateNode: // the body of every loop
		wrap(&n.Node, callIterate)
	case *ast.ArrayNode, *ast.MapNode, *ast.CallNode:
		wrap(node, callCharge)
	case *ast.BuiltinNode:
		guardArguments(n)
		if selecting[n.Name] {
			wrap(node, callCheckTime)
		} else {
			wrap(node, callCharge)
		}
	case *ast.BinaryNode:
		switch n.Operator {
		case "matches":
			*node = call(n, callMatches, n.Left, n.Right)
		case "+":
			wrap(node, callCharge)
		case "==", "!=", "<", "<=", ">", ">=", "in", "contains", "startsWith", "endsWith":
			wrap(node, callCheckTime)
		}
	}
}

func guardArguments(n *ast.BuiltinNode) {
	switch {
	case (n.Name == "split" || n.Name == "splitAfter") && len(n.Arguments) > 0:
		wrap(&n.Arguments[0], callSplitInput)
	case n.Name == "trim" && len(n.Arguments) == 2:
		wrap(&n.Arguments[1], callCutset)
	case n.Name == "uniq" && len(n.Arguments) == 1:
		wrap(&n.Arguments[0], callUniqInput)
	}
}

func wrap(node *ast.Node, name string) { *node = call(*node, name, *node) }

func call(at ast.Node, name string, args ...ast.Node) ast.Node {
	c := &ast.CallNode{Callee: &ast.IdentifierNode{Value: name}, Arguments: args}
	c.SetLocation(at.Location())
	return c
}
