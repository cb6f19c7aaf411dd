//go:build long

package standin

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// TestStandinEveryKindHasARule fails for a new kind or property until somebody has decided
// in its StandIn whether it can reach production.
func TestStandinEveryKindHasARule(t *testing.T) {
	reaches := regexp.MustCompile(`(?i)(^|[.-])(ports?|host|ssl|enableSSL|kerberos|ipFilter)$|url|address$|servers|zookeeper|keytab|(key|trust)store|password|secret|token`)
	used := map[string]bool{}
	for _, category := range kinds.Categories() {
		if category == kinds.ConfigFilter || category == kinds.HBaseSerializer {
			continue
		}
		for _, kind := range kinds.All(category) {
			r, ok := ruleFor(kind)
			used[kind.StandIn.Name] = true
			switch {
			case kind.Support == kinds.Missing: // read as a Java class
				continue
			case !ok:
				t.Errorf("%s %s has no rule", category, kind.Name)
				continue
			case r.apply == nil && (category == kinds.Source || category == kinds.Sink):
				t.Errorf("%s %s has no stand-in", category, kind.Name)
			case r.swapped:
				continue
			}
			for _, p := range kind.Properties {
				name := regexp.MustCompile(`<\w+>|\*`).ReplaceAllString(p.Name, "x")
				switch action := actionFor(kind, name); {
				case action == unlisted:
					t.Errorf("%s %s: %s is in none of keep, drop and set", category, kind.Name, p.Name)
				case action == keep && (p.Type == kinds.Path || reaches.MatchString(p.Name)):
					t.Errorf("%s %s: %s is kept, and looks like an address, a path or a credential", category, kind.Name, p.Name)
				}
			}
			if actionFor(kind, "some.new.endpoint") != drop {
				t.Errorf("%s %s: an unknown property is not dropped", category, kind.Name)
			}
		}
	}
	for name := range standIns {
		if !used[name] {
			t.Errorf("no kind names the stand-in %q", name)
		}
	}
}

func TestStandinSampleNamesMatchTheirPatterns(t *testing.T) {
	for pattern, want := range map[string]string{
		`.*\.log`: "test.log", `app.log`: "app.log", `^.*$`: "test", `access-\d{4}(\.log|\.txt)`: "access-1111.log",
		`[^_]+_[0-9]+\.csv`: "test_1.csv", `(?!tmp).*`: "", ``: "",
	} {
		if got, _ := Sample(pattern, "test"); got != want {
			t.Errorf("Sample(%q) = %q, want %q", pattern, got, want)
		}
	}
}

func TestStandinStoresAreNamedWithoutCredentials(t *testing.T) {
	for text, want := range map[string]string{
		"hdfs://nn:8020/logs/%Y": "hdfs://nn:8020 /logs/%Y", "s3a://KEY:se/cret@lake/a": "s3a://lake /a",
		"webhdfs://joe@nn/a": "webhdfs://nn /a", "file:/var/x": "file:// /var/x", "hdfs:///x": "hdfs:// /x",
		"/var/%H:%M": " /var/%H:%M", "hdfs://nn:8020/mail/a@b": "hdfs://nn:8020 /mail/a@b", "logs": " logs",
	} {
		if store, dir := splitStore(text); strings.Join([]string{store, dir}, " ") != want {
			t.Errorf("splitStore(%q) = %q, %q, want %q", text, store, dir, want)
		}
	}
}
