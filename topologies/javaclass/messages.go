package javaclass

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// maxListed bounds the class path entries in a message; Hadoop adds dozens.
const maxListed = 12

// whereLooked lists the class path, and the jars in it that cannot be read.
func (s *survey) whereLooked() string {
	places := slices.Clone(s.searched)
	if len(places) > maxListed {
		places = append(places[:maxListed], fmt.Sprintf("%d more", len(places)-maxListed))
	}
	for _, dir := range s.layout.pluginDirs {
		if !isDir(dir) {
			places = append(places, dir+" (missing)")
		} else if !slices.ContainsFunc(s.searched, func(entry string) bool { return strings.HasPrefix(entry, dir) }) {
			places = append(places, dir+" (has no NAME/lib)")
		}
	}
	text := "looked in " + strings.Join(places, ", ")
	switch {
	case len(places) == 0:
		text = "there is nowhere to look: FLUME_HOME, FLUME_CLASSPATH, --plugins-path and -C are not set"
	case s.layout.home == "":
		text += "; FLUME_HOME is not set"
	}
	if len(s.damaged) > 0 {
		text += "; cannot read " + strings.Join(s.damaged[:min(len(s.damaged), maxListed)], ", ")
	}
	return text
}

func (s *survey) howToAdd() string {
	if s.layout.home == "" {
		return "set FLUME_HOME to Flume's directory, whose lib or plugins.d/NAME/lib holds the jar"
	}
	return "put its jar in " + s.layout.pluginDirs[0] + "/NAME/lib, or name it with -C"
}

// hintForMissing looks for the class that was meant. It never offers a built-in kind:
// a user's class with the same simple name does something else.
func (s *survey) hintForMissing(set *kinds.Set, c kinds.Category, name string) string {
	candidates := s.namesakes(name)
	if at := strings.LastIndexByte(name, '.'); at > 0 {
		candidates = slices.Insert(candidates, 0, name[:at]+"$"+name[at+1:])
	}
	if outer, _, nested := strings.Cut(name, "$"); nested {
		if file, origin, err := s.find(outer); origin != "" && err == nil {
			candidates = append(candidates, file.nested...)
		}
	}
	for _, meant := range candidates {
		builtIn := slices.ContainsFunc(set.All(c), func(k *kinds.Kind) bool { return k.Is(meant) })
		if !builtIn && s.hasFitting(c, meant) {
			return fmt.Sprintf("did you mean %q?", meant)
		}
	}
	if c == kinds.Interceptor {
		return s.howToAdd() + "; or replace the class in a mapping file (docs/pipelines/interceptors.md)"
	}
	return s.howToAdd()
}

// Unsupported returns nil.
//
// Deprecated: a Java class can run in every category.
func Unsupported(*kinds.Set, kinds.Category, string) *kinds.Refusal { return nil }
