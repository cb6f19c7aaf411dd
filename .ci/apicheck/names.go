package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/types"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

const (
	packageList = "cmd/sluice/testdata/importable.txt" // its part "For embedders" has the stable packages
	reasonList  = ".ci/new-names"
)

// entry is a line of either list: a folder, perhaps names, and what follows the colon.
var entry = regexp.MustCompile(`(?m)^(\w[^\s:]*) *([^:\n]*):?[ \t]*(.*)$`)

// unexplained returns the new names outside the stable packages that have no reason in dir's list,
// and the faults of that list. A new package or type stands for all that is in it.
func unexplained(before, after *module, dir string) (problems []string, err error) {
	listed, listErr := os.ReadFile(path.Join(dir, packageList))
	reasons, err := os.ReadFile(path.Join(dir, reasonList))
	_, part, found := strings.Cut(string(listed), "# For embedders")
	if err != nil || !found {
		return nil, errors.Join(fmt.Errorf("read %s and the part \"For embedders\" of %s", reasonList, packageList), listErr, err)
	}
	part, _, _ = strings.Cut(part, "\n\n")
	var folders []string
	for _, e := range entry.FindAllStringSubmatch(part, -1) {
		for name := range strings.FieldsSeq(e[3]) {
			folders = append(folders, path.Join(e[1], name))
		}
	}
	old, now, stable := before.names(nil), after.names(nil), after.names(folders)
	fmt.Fprintf(os.Stderr, "%d importable names, %d of them in the stable packages\n", len(now), len(stable))

	explained := map[string]string{}
	for _, e := range entry.FindAllStringSubmatch(string(reasons), -1) {
		for name := range strings.FieldsSeq(cmp.Or(e[2], ".")) {
			explained[strings.TrimRight(e[1]+"."+name, ".")] = e[3]
		}
	}
	alsoStable := slices.Collect(maps.Values(stable)) // an alias may give their members a second name
	for _, name := range slices.Sorted(maps.Keys(now)) {
		parent := strings.TrimSuffix(name, path.Ext(name))
		if old[name] != nil || parent != name && old[parent] == nil || slices.Contains(alsoStable, now[name]) {
			continue
		}
		if explained[name] == "" {
			problems = append(problems, name+" is new, and a release would freeze it: unexport it, move it below an internal/, or give its reason in "+reasonList+".")
		}
		delete(explained, name)
	}
	for _, name := range slices.Sorted(maps.Keys(explained)) {
		problems = append(problems, name+" is no new name that needs a reason: delete it from "+reasonList+".")
	}
	return problems, nil
}

// names returns what programs can name in these folders, or in all for nil, as FOLDER, FOLDER.NAME
// and FOLDER.TYPE.MEMBER. An alias has the members of its type.
func (m *module) names(folders []string) map[string]any {
	names := map[string]any{}
	for folder, p := range m.folders {
		if !importable(folder) || folders != nil && !slices.Contains(folders, folder) {
			continue
		}
		names[folder] = p
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				names[folder+"."+name] = o
				for _, member := range members(o) {
					names[folder+"."+name+"."+member.Name()] = member
				}
			}
		}
	}
	return names
}

// members returns the exported methods and fields of a type, with those that it embeds.
func members(o types.Object) (found []types.Object) {
	if _, isType := o.(*types.TypeName); !isType {
		return nil
	}
	for _, method := range typeutil.IntuitiveMethodSet(o.Type(), nil) {
		found = append(found, method.Obj())
	}
	for queue := []types.Type{o.Type()}; len(queue) > 0; queue = queue[1:] {
		switch t := queue[0].Underlying().(type) {
		case *types.Pointer:
			queue = append(queue, t.Elem())
		case *types.Struct:
			for f := range t.Fields() {
				if f.Embedded() && !slices.Contains(found, types.Object(f)) {
					queue = append(queue, f.Type())
				}
				found = append(found, f)
			}
		}
	}
	return slices.DeleteFunc(found, func(member types.Object) bool { return !member.Exported() })
}
