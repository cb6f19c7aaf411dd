package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// clientPackages, below cmd/sluice/internal, run in a command's own
// process and never in a node. A panic there ends the command.
var clientPackages = []string{
	"avroclient", "bench", "capacity", "chaoscmd", "cli", "demo", "kafkaclient", "localnode",
	"testcmd", "top", "topotest", "tuning", "users", "validate", "verify",
}

// signals are the calls that a timer may make without an owner: they only post a message,
// cancel a context or interrupt I/O.
var signals = []string{
	"Send", "put", "tell", "again", "remind", "Broadcast", "Remove",
	"cancel", "Cancel", "stop", "end", "abort", "abandon", "fail",
	"Close", "closeClient", "closePipes", "setSocket", "SetDeadline", "SetWriteDeadline",
}

// A panic in a goroutine that has no owner ends the whole node.
func TestEveryGoroutineHasAnOwner(t *testing.T) {
	sources(t, func(name string, file *ast.File, at func(ast.Node) token.Position) {
		if !runsInANode(name) {
			return
		}
		for _, n := range unowned(file) {
			t.Errorf("%s: a panic in this goroutine would end the node; use task.Go, task.Group or task.Guard (internal/task)", at(n))
		}
	})
}

func runsInANode(file string) bool {
	dir := path.Dir(file)
	below, ok := strings.CutPrefix(dir, "cmd/sluice/internal/")
	top, _, _ := strings.Cut(below, "/")
	if ok && slices.Contains(clientPackages, top) {
		return false
	}
	isTest := strings.HasSuffix(file, "_test.go") || forTests(dir) || strings.HasPrefix(file, "e2e/")
	return !isTest && dir != "internal/task"
}

// unowned returns the go statements of file, and the calls that amount to one, that do not
// contain their panics.
func unowned(file *ast.File) (found []ast.Node) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			if !owned(n.Call.Fun) {
				found = append(found, n)
			}
		case *ast.CallExpr:
			if len(n.Args) == 0 || isTask(n, "Go") {
				break
			}
			name, fn := lastName(n.Fun), n.Args[len(n.Args)-1]
			if (name == "Go" || name == "TryGo" || name == "AfterFunc" && !onlySignals(fn)) && !owned(fn) {
				found = append(found, n)
			}
		}
		return true
	})
	return found
}

// owned reports whether fn is wrapped in task.Guard, is only a task.Retry, or defers a
// Recover (of task, a source or a sink) before it does anything.
func owned(fn ast.Expr) bool {
	literal, ok := fn.(*ast.FuncLit)
	if !ok {
		return isTask(fn, "Guard")
	}
	for _, s := range literal.Body.List {
		deferred, ok := s.(*ast.DeferStmt)
		if !ok {
			only, ok := s.(*ast.ExprStmt)
			return ok && len(literal.Body.List) == 1 && isTask(only.X, "Retry")
		}
		if lastName(deferred.Call.Fun) == "Recover" {
			return true
		}
	}
	return false
}

// onlySignals reports whether fn is one of signals, or consists of one such call or channel receive.
func onlySignals(fn ast.Expr) bool {
	literal, ok := fn.(*ast.FuncLit)
	if !ok {
		return slices.Contains(signals, lastName(fn))
	}
	if len(literal.Body.List) != 1 {
		return false
	}
	var x ast.Expr
	switch s := literal.Body.List[0].(type) {
	case *ast.ExprStmt:
		x = s.X
	case *ast.AssignStmt:
		x = s.Rhs[0]
	}
	switch x := x.(type) {
	case *ast.UnaryExpr:
		return x.Op == token.ARROW
	case *ast.CallExpr: // a timer within is checked by itself
		return lastName(x.Fun) == "AfterFunc" || slices.Contains(signals, lastName(x.Fun))
	}
	return false
}

func isTask(x ast.Expr, name string) bool {
	call, ok := x.(*ast.CallExpr)
	if !ok {
		return false
	}
	s, ok := call.Fun.(*ast.SelectorExpr)
	return ok && s.Sel.Name == name && lastName(s.X) == "task"
}

// lastName is c of a.b.c.
func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

func TestTheGoroutineCheckFindsEachWayToStartOne(t *testing.T) {
	for code, want := range map[string]int{
		"go work()":              1,
		"go func() { work() }()": 1,
		"go func() { work(); defer api.Recover(ctx) }()": 1,
		"wg.Go(work)": 1,
		"group.TryGo(func() error { return work() })":                       1,
		"time.AfterFunc(d, work)":                                           1,
		"context.AfterFunc(ctx, func() { cancel(); work() })":               1,
		"context.AfterFunc(ctx, func() { time.AfterFunc(d, work) })":        1,
		"task.Go(owner, func() { go work() })":                              1,
		"wg.Go(func() { task.Retry(done, owner, loop); work() })":           1,
		"task.Go(owner, work)":                                              0,
		"wg.Go(task.Guard(owner, work))":                                    0,
		"wg.Go(func() { task.Retry(done, owner, loop) })":                   0,
		"go func() { defer close(done); defer api.Recover(ctx); work() }()": 0,
		"time.AfterFunc(d, func() { root.Send(self, tick{}) })":             0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+code+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(unowned(file)); got != want {
			t.Errorf("%s: got %d findings, want %d", code, got, want)
		}
	}
}
