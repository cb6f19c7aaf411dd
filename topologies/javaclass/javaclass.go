// Package javaclass finds the Java classes that a configuration names and sluice has no
// kind for. It looks where flume-ng does, and reads jars without running their code.
//
// A [Finder] belongs to a node. Each load of a definition takes a resolver from it, which
// turns class names into kinds; [Of] then tells a constructor which class to run, and how.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package javaclass

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// Runtime says how to start a JVM.
type Runtime struct {
	// Java is the path of the java command.
	Java string
	// Classpath holds absolute paths of jars and directories, and "DIR/*" for all jars of
	// a directory, which java expands.
	Classpath []string
	// LibraryPath holds the directories of native libraries.
	LibraryPath []string
	// Options are the user's JVM options, such as -Xmx and -D. Later ones override earlier ones.
	Options []string
}

// Class is a Java class that runs as a component, or as a part of one.
type Class struct {
	// Name is the binary name, as Class.forName takes it: "com.example.Check$Builder".
	Name    string
	Runtime Runtime
	// Origin is the jar or directory that holds the class.
	Origin string
	// Damaged lists the jars of the class path that cannot be read, each with the reason.
	Damaged []string
	// Durable says that the class extends one of the channels of Flume that store every event.
	Durable bool
}

// Of returns the class of a Java kind. It is false for any other kind, and for nil.
func Of(kind *kinds.Kind) (Class, bool) {
	if kind == nil {
		return Class{}, false
	}
	class, ok := kind.Factory.(*Class)
	if !ok {
		return Class{}, false
	}
	return *class, true
}

// Prefix before a class name makes it a Java kind even if sluice has a kind of that name.
const Prefix = "java:"

// Present reports whether the class path of s has the class, whether or not it may run.
func Present(s *kinds.Set, class string) bool {
	if _, ok := s.Lookup(anyClass, class); ok {
		return true
	}
	why := s.Refusal(anyClass, class)
	return why != nil && why.Code != "SL0125"
}

// NeedsItsComponent is true of the categories whose Java classes run only inside Flume's
// own implementation of the component.
func NeedsItsComponent(c kinds.Category) bool {
	return c == kinds.HBaseSerializer || c == kinds.Extractor || c == kinds.PathManager
}

// Kind returns the kind of s that runs class. It does not check the class. s may be nil.
func Kind(s *kinds.Set, c kinds.Category, class Class) *kinds.Kind {
	k := s.Open(kinds.Kind{Category: c, Name: class.Name, Class: class.Name, Meaning: "A Java class.",
		Support: kinds.Noted, Note: "Runs in a JVM, from " + class.Origin + ".", Factory: &class})
	if c == kinds.Sink {
		k.Properties = append(k.Properties, sinkWait)
	}
	return k
}

// sinkWait is lenient, because a class may have a property of that name with other values.
var sinkWait = kinds.Property{
	Name: kinds.BatchDuration, Type: kinds.Duration, Unit: "ms", Default: "100", Max: 60_000, Lenient: true,
	Meaning: "The longest that a partial batch waits for more events.",
}

// maxListed bounds the class path entries in a message; Hadoop adds dozens.
const maxListed = 12

// whereLooked lists the class path, and the jars in it that cannot be read.
func (s *listing) whereLooked() string {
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

func (s *listing) howToAdd() string {
	if s.layout.home == "" {
		return "set FLUME_HOME to Flume's directory, whose lib or plugins.d/NAME/lib holds the jar"
	}
	return "put its jar in " + s.layout.pluginDirs[0] + "/NAME/lib, or name it with -C"
}

// hintForMissing looks for the class that was meant. It never offers a built-in kind:
// a user's class with the same simple name does something else.
func (s *listing) hintForMissing(set *kinds.Set, c kinds.Category, name string) string {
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
