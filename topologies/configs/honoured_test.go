package configs_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/configs"
)

// namesInCode are the dotted names in string literals of the broker's source files.
func namesInCode(t *testing.T) map[string]bool {
	t.Helper()
	literal, names := regexp.MustCompile(`"([a-z0-9.]+)"`), map[string]bool{}
	for _, dir := range []string{"internal/topic/logcleaner", "internal/kafka/logdirs", "internal/security/trust", "internal/schema", "actors/broker", "actors/controller", "actors/group", "actors/partition", "actors/share", "runtime/config", "runtime/internal", "runtime/kafka", "runtime/node"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, m := range literal.FindAllSubmatch(source, -1) {
				names[string(m[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return names
}

// A line in a table is enough to accept a config; this notices one that nothing reads.
func TestEveryHonouredConfigIsReadSomewhere(t *testing.T) {
	read := namesInCode(t)
	for _, prefix := range []string{"offsets.topic.", "transaction.state.log."} { // see broker.asConfigured
		read[prefix+"segment.bytes"], read[prefix+"replication.factor"] = read[prefix], read[prefix]
	}
	for _, c := range tables["topic"] {
		for _, s := range c.Synonyms {
			read[s.Name] = read[c.Name]
		}
	}
	for _, c := range tables["group"] { // see CheckGroupBounds
		if kind, rest, _ := strings.Cut(c.Name, "."); !c.Passive {
			rest = strings.TrimPrefix(rest, "num.")
			read["group."+kind+".min."+rest], read["group."+kind+".max."+rest] = true, true
		}
	}
	for name := range maps.Clone(read) { // see oauth.settings
		read["sasl.oauthbearer."+name], read["sasl.oauthbearer.expected."+name], read["sasl.oauthbearer.allow.unverified."+name] = true, true, true
	}
	read["principal.builder.class"] = true // the table accepts only Kafka's default
	read[configs.RegistryGuard] = true     // by that constant
	for kind, table := range tables {
		for _, c := range table {
			if !c.Passive && !c.Refused && c.Only == "" && !read[c.Name] {
				t.Errorf("%s config %s is listed as honoured, and nothing reads it", kind, c.Name)
			}
		}
	}
}
