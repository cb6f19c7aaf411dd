package adminserver

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const metricsPreface = `<!-- Generated: SLUICE_ACCEPT=1 go test ./runtime/internal/adminserver -->
# Metrics

A node serves these at ` + "`/metrics`" + ` in Prometheus' text format, with the usual ` + "`go_*` and `process_*`" + ` metrics.
A series appears once its subject exists: a node without agents has no source metrics. On an agent's metrics,
` + "`component`" + ` is the name from the configuration and ` + "`kind`" + ` its type. [Monitoring](../operate/monitoring.md) has alerts and a dashboard.
Series with a partition label depend on [the size of the cluster](../operate/monitoring.md#many-partitions).
A broker can also serve metrics [under Kafka's names](jmx-metrics.md).
An agent started with ` + "`-Dflume.monitoring.type=http` or `prometheus`" + ` also serves Flume's own counters under Flume's names.

| metric | type | labels | meaning |
|---|---|---|---|
`

// metricSource is what the package's source says about its metrics. A scrape would not
// do: it shows only the series whose subject exists.
type metricSource struct {
	values map[string]ast.Expr // package-level variables
	types  map[string]string   // by descriptor variable
}

func readMetricSource(t *testing.T) metricSource {
	t.Helper()
	emitters := map[string]string{
		"gauge": "gauge", "counter": "counter", "byReason": "counter", "seconds": "counter",
		"MustNewConstHistogram": "histogram", "MustNewConstSummary": "summary",
	}
	src := metricSource{map[string]ast.Expr{}, map[string]string{}}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if len(n.Values) == 1 {
					src.values[n.Names[0].Name] = n.Values[0]
				}
			case *ast.CallExpr:
				if fn, ok := n.Fun.(*ast.SelectorExpr); ok && emitters[fn.Sel.Name] != "" {
					if descriptor, ok := n.Args[0].(*ast.Ident); ok {
						src.types[descriptor.Name] = emitters[fn.Sel.Name]
					}
				}
			}
			return true
		})
	}
	return src
}

// literals lists the strings in exprs, following package-level variables.
func (s metricSource) literals(exprs ...ast.Expr) (list []string) {
	for _, e := range exprs {
		ast.Inspect(e, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if text, err := strconv.Unquote(n.Value); err == nil {
					list = append(list, text)
				}
			case *ast.Ident:
				if value := s.values[n.Name]; value != nil {
					list = append(list, s.literals(value)...)
				}
			}
			return true
		})
	}
	return list
}

func TestMetricsReferenceIsCurrent(t *testing.T) {
	src, rows := readMetricSource(t), map[string]string{}
	for variable, value := range src.values {
		call, ok := value.(*ast.CallExpr)
		if !ok {
			continue
		}
		if fn, ok := call.Fun.(*ast.Ident); !ok || fn.Name != "desc" {
			continue
		}
		args := src.literals(call.Args...)
		if src.types[variable] == "" {
			t.Errorf("%s is declared and never emitted", args[0])
		}
		rows[args[0]] = fmt.Sprintf("| `%s` | %s | %s | %s |\n", args[0], src.types[variable], strings.Join(args[2:], ", "), args[1])
	}
	want := metricsPreface
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		want += rows[name]
	}
	checkGenerated(t, "../../../docs/reference/metrics.md", want)
}
