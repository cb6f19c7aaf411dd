//go:build long

package period

import (
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"
)

// finding is a duration of over a minute in the source.
type finding struct {
	name   string // of a setting, or else of the top-level declaration
	length time.Duration
	pos    token.Pos
}

// units are in nanoseconds, by their names in package time and in settings.
var units = map[string]float64{
	"Millisecond": 1e6, "ms": 1e6,
	"Second": 1e9, "s": 1e9, "seconds": 1e9,
	"Minute": 60e9, "minutes": 60e9,
	"Hour": 3600e9, "hours": 3600e9,
}

// scanner finds durations in a package by syntax alone: checking types would compile the module.
type scanner struct {
	values map[string]ast.Expr // of top-level constants and variables
	found  []finding
}

func scan(files []*ast.File) []finding {
	s := &scanner{values: map[string]ast.Expr{}}
	eachDeclaration(files, func(name string, n ast.Node) {
		if x, ok := n.(ast.Expr); ok {
			s.values[name] = x
		}
	})
	eachDeclaration(files, s.search)
	return s.found
}

func eachDeclaration(files []*ast.File, visit func(name string, n ast.Node)) {
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				visit(n.Name.Name, n)
			case *ast.ValueSpec:
				for i, value := range n.Values {
					visit(n.Names[i].Name, value)
				}
			default:
				return true
			}
			return false
		})
	}
}

func (s *scanner) search(name string, declaration ast.Node) {
	if strings.HasSuffix(name, "Millis") || strings.HasSuffix(name, "Ms") {
		if number, timed := s.evaluate(declaration); !timed {
			s.note(name, number*units["ms"], declaration)
		}
	}
	ast.Inspect(declaration, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CompositeLit:
			setting, length := settingOf(n)
			return !s.note(setting, length, n)
		case *ast.BasicLit:
			s.note(name, parsed(n), n)
		case *ast.BinaryExpr, *ast.SelectorExpr:
			if length, timed := s.evaluate(n); timed && !math.IsNaN(length) {
				s.note(name, length, n)
				return false
			}
		}
		return true
	})
}

// note reports whether the length is a finding. One that overflows a Duration means "never".
func (s *scanner) note(name string, nanoseconds float64, at ast.Node) bool {
	long := nanoseconds > float64(time.Minute) && nanoseconds < math.MaxInt64
	if long {
		s.found = append(s.found, finding{name, time.Duration(nanoseconds), at.Pos()})
	}
	return long
}

// evaluate returns the value of a constant sum, product or quotient, else NaN, and whether it has a unit of time.
func (s *scanner) evaluate(n ast.Node) (value float64, timed bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if value, err := strconv.ParseFloat(n.Value, 64); err == nil {
			return value, false
		}
	case *ast.Ident:
		return s.evaluate(s.values[n.Name])
	case *ast.ParenExpr:
		return s.evaluate(n.X)
	case *ast.SelectorExpr:
		if unit := units[n.Sel.Name]; unit > 0 && textOf(n.X) == "time" {
			return unit, true
		}
	case *ast.BinaryExpr:
		x, xTimed := s.evaluate(n.X)
		y, yTimed := s.evaluate(n.Y)
		switch n.Op {
		case token.MUL:
			return x * y, xTimed || yTimed
		case token.QUO:
			return x / y, xTimed && !yTimed
		case token.ADD:
			return x + y, xTimed || yTimed
		}
	}
	return math.NaN(), false
}

// settingOf reads a row of the tables of flags, Kafka's configs or the kinds' properties.
func settingOf(row *ast.CompositeLit) (name string, nanoseconds float64) {
	if len(row.Elts) > 1 && parsed(row.Elts[1]) > 0 {
		return "--" + textOf(row.Elts[0]), parsed(row.Elts[1])
	}
	fields := map[string]string{}
	for _, element := range row.Elts {
		if field, ok := element.(*ast.KeyValueExpr); ok {
			fields[textOf(field.Key)] = textOf(field.Value)
		}
	}
	unit, stated := fields["Unit"]
	if !stated {
		unit = strings.TrimPrefix(path.Ext(fields["Name"]), ".")
	}
	if spelled, err := time.ParseDuration(fields["Default"]); err == nil {
		return fields["Name"], float64(spelled)
	}
	number, _ := strconv.ParseFloat(fields["Default"], 64)
	return fields["Name"], number * units[unit]
}

// parsed is the length of a string such as "10m", else 0.
func parsed(x ast.Expr) (nanoseconds float64) {
	d, _ := time.ParseDuration(textOf(x))
	return float64(d)
}

// textOf is the text of a string or an identifier.
func textOf(x ast.Expr) (text string) {
	switch x := x.(type) {
	case *ast.Ident:
		text = x.Name
	case *ast.BasicLit:
		text, _ = strconv.Unquote(x.Value)
	}
	return text
}

func TestTheScanFindsEachWayToWriteADuration(t *testing.T) {
	for code, want := range map[string]string{
		`const a = time.Minute`:                             "",
		`const a = 1000 * 1000 * 1000 * 1000`:               "",
		`const a = time.Minute * 2 / 3`:                     "",
		`const a = 61 * time.Second`:                        "a 1m1s",
		`const a = 2 * (b + b); const b = time.Minute`:      "a 4m0s",
		`const idleMillis = 120_000`:                        "idleMillis 2m0s",
		`func f() { sleep(n * time.Hour) }`:                 "f 1h0m0s",
		`func f() { parse("24h") }`:                         "f 24h0m0s",
		`var t = T{{"sweep", "5m", "how often"}}`:           "--sweep 5m0s",
		`var t = T{{Name: "a.ms", Default: "120000"}}`:      "a.ms 2m0s",
		`var t = T{{Name: "every", Default: "5m"}}`:         "every 5m0s",
		`var t = T{{Name: "a.bytes", Default: "120000"}}`:   "",
		`var t = T{{Name: "a", Unit: "s", Default: "180"}}`: "a 3m0s",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range scan([]*ast.File{file}) {
			got += f.name + " " + f.length.String()
		}
		if got != want {
			t.Errorf("%s: found %q, want %q", code, got, want)
		}
	}
}
