package inventory

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// sources returns the product's code by package.
func sources(t *testing.T) map[string]string {
	root, packages := os.DirFS("../.."), map[string]string{}
	for _, folder := range []string{"actors", "internal", "runtime"} {
		err := fs.WalkDir(root, folder, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, name)
			packages[path.Dir(name)] += string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return packages
}

// literals returns the strings in the first group of each match.
func literals(pattern, code string) (list []string) {
	quoted := regexp.MustCompile(`"([^"]*)"`)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(code, -1) {
		for _, literal := range quoted.FindAllStringSubmatch(match[1], -1) {
			list = append(list, literal[1])
		}
	}
	return list
}

func TestEveryKindOfMetadataIsDeclared(t *testing.T) {
	seen := map[string]bool{}
	for dir, code := range sources(t) {
		if !strings.Contains(code, "ObjectChange") && dir != "internal/linkapi" {
			continue
		}
		named := literals(`(?m)(?:^\s*(?:const )?\w+Kind|\.kind| ResourceKind) += ((?:"[^"]*"(?:, )?)+)`, code)
		inline := literals(`(?:\.Objects?\(|ObjectChange\{(?:Kind: )?)("[^"]*")`, code)
		for _, kind := range append(named, inline...) {
			seen[kind] = true
			if _, declared := KindOf(kind); !declared {
				t.Errorf("%s keeps metadata of kind %q: add it to kinds.go, so that restores and standbys know it", dir, kind)
			}
		}
	}
	for _, k := range kinds {
		if k.Feature != "" && k.Name != Scaling && !seen[k.Name] {
			t.Errorf("no code keeps objects of kind %q, or this test cannot find it", k.Name)
		}
	}
}

func TestEveryOwnTopicIsDeclared(t *testing.T) {
	seen := map[Role]bool{}
	for dir, code := range sources(t) {
		names := literals(`(?i)topic\w*(?: +=|:|\() *("(?:_|sluice\.)[a-z_.-]+")`, code)
		for _, use := range literals(`ownTopicName\(("\w+")`, code) {
			names = append(names, "sluice."+use+".agent.channel")
		}
		for _, name := range names {
			seen[RoleOf(name)] = true
			if RoleOf(name) == Records {
				t.Errorf("%s keeps state in the topic %s: add it to topics.go", dir, name)
			}
		}
	}
	if !seen[Events] || !seen[Schemas] || !seen[Positions] || !seen[Internal] {
		t.Errorf("this test finds only topics of the roles %v", seen)
	}
}

func TestDiff(t *testing.T) {
	item := func(kind, name, value string) Item { return Item{kind, name, json.RawMessage(value)} }
	have := []Item{item(User, "a", "1"), item(User, "b", "1"), item(ACL, "a", "1")}
	want := []Item{item(User, "a", "1"), item(User, "b", "2"), item("embedder", "a", "1")}
	puts, deletions := Diff(have, want)
	if !reflect.DeepEqual(puts, want[1:]) || !reflect.DeepEqual(deletions, []Item{{Kind: ACL, Name: "a"}}) {
		t.Errorf("got %s and %s", puts, deletions)
	}
}
