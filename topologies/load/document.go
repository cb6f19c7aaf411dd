package load

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// ParseYAML returns the root of the one document in text, or why there is none. Size and
// depth have the limits of a topology. Aliases are not expanded: the caller bounds that.
func ParseYAML(name string, text []byte) (*yaml.Node, *topologies.Fault) {
	root, bad := parseYAML(textfile.Clean(text))
	if bad != nil {
		return nil, &topologies.Fault{Code: bad.code, Message: bad.why, Pos: topologies.Pos{File: name, Line: bad.line}}
	}
	return root, nil
}

// DeclaredName returns the name at the top of the last YAML file that has one, or "". Read
// reports a name that is not valid.
func DeclaredName(files []flume.File) (name string) {
	for _, f := range files {
		if !IsYAML(f.Name) {
			continue
		}
		root, _ := ParseYAML(f.Name, f.Data)
		if value := field(root, "name"); value != nil {
			name = value.Value
		}
	}
	return name
}

var testsKey = regexp.MustCompile(`(?m)^tests *:`)

// isTestFile reports whether path is a file for sluice test, which lies beside its topology.
// The name alone does not tell: a topology may be called load_test.yaml.
func isTestFile(path string) bool {
	if !IsYAML(path) || !strings.HasSuffix(BaseName(path), "_test") {
		return false
	}
	text, err := textfile.ReadRegular(path, yamlMax)
	return err == nil && testsKey.Match(text)
}
