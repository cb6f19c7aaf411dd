//go:build !long

package main

import (
	"go/ast"
	"go/token"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Some packages take seconds to link for milliseconds of tests, which no skip can save, so their
// tests need -tags=long. With this test, SLUICE_LONG=1 runs them though the tag was forgotten.
func TestThePackagesBehindTheLongTagPass(t *testing.T) {
	tier.Long(t)
	var packages []string
	sources(t, func(name string, _ *ast.File, _ func(ast.Node) token.Position) {
		name = path.Join("../..", name)
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(string(text), "//go:build long\n") && !slices.Contains(packages, path.Dir(name)) {
			packages = append(packages, path.Dir(name))
		}
	})
	if len(packages) == 0 {
		t.Fatal("no test file has the tag")
	}
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"test", "-tags=long"}, packages...)...)
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Errorf("%s: %v", cmd, err)
	}
}
