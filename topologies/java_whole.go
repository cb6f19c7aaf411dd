package topologies

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// DelegateToFlume changes the type of a component, or of its interceptors, to Flume's own
// Java class where a property asks for something that only that class can do: an HBase
// serializer of the user's, say. It returns the component's type. kind may be nil.
func DelegateToFlume(kind *kinds.Kind, values map[string]Value) string {
	delegate := func(name string, k *kinds.Kind, own map[string]Value) {
		if k != nil && k.Factory == nil && needsFlume(k, own) != "" {
			typ := values[name]
			typ.Text, typ.Pos.Column = javaclass.Prefix+k.Class, 0
			values[name] = typ
		}
	}
	if kind != nil {
		for _, part := range Parts(kind, values) {
			if part.Property.Category == kinds.Interceptor {
				delegate(part.Name, part.Kind, part.Values)
			}
		}
		delegate("type", kind, values)
	}
	return values["type"].Text
}

// needsFlume returns the property for which the built-in kind k will not do, or "".
// Classes that are not on the class path do not count: k's own checks report them.
func needsFlume(k *kinds.Kind, values map[string]Value) string {
	for _, part := range Parts(k, values) {
		if _, java := javaclass.Of(part.Kind); java && javaclass.NeedsItsComponent(part.Property.Category) {
			return part.Name
		}
	}
	if k.Category == kinds.Source && k.Name == "sql" {
		if name := foreignDatabase(k, values); name != "" && javaclass.Present(k.Set(), k.Class) {
			return name
		}
	}
	if k.Category == kinds.Channel || !k.Has(kinds.NeedsHadoop|kinds.KafkaClient) {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		for _, class := range classesWanted(k, name, strings.TrimSpace(values[name].Text)) {
			if javaclass.Present(k.Set(), class) {
				return name
			}
		}
	}
	return ""
}

// classesWanted lists the classes that a property of an hdfs or kafka component needs,
// except those whose work sluice does itself.
func classesWanted(k *kinds.Kind, name, text string) []string {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	switch {
	case name == "hdfs.path":
		scheme, _, ok := strings.Cut(text, ":/")
		if ok && schemeName.MatchString(scheme) && !slices.Contains(fileSchemes, strings.ToLower(scheme)) {
			return []string{k.Class}
		}
	case name == "hdfs.codeC", name == "hdfs.writeFormat",
		strings.HasPrefix(name, "kafka.") && slices.ContainsFunc([]string{".class", ".classes", "serializer", ".assignment.strategy"}, hasSuffix):
		return slices.DeleteFunc(commaList(text), func(class string) bool {
			native := func(pkg string) bool { return strings.HasPrefix(class, pkg) }
			return !strings.Contains(class, ".") || slices.ContainsFunc(nativePackages, native)
		})
	}
	return nil
}

var nativePackages = []string{"org.apache.kafka.", "org.apache.hadoop.io.compress.", "com.hadoop.compression.lzo."}

// delegated tells that Flume's own class runs in place of a built-in kind.
func (v *validator) delegated(who string, kind *kinds.Kind, values map[string]Value) {
	all := kind.Set().All(kind.Category)
	i := slices.IndexFunc(all, func(k *kinds.Kind) bool { return k.Class == kind.Class && k.Support != kinds.Missing })
	if i < 0 {
		return
	}
	if name := needsFlume(all[i], values); name != "" {
		v.atValue("SL0506", Note, values[name], "%s: Flume's own %s %s runs in place of sluice's, because %s needs Java", who, all[i].Name, kind.Category, name).
			Hint = "it has Flume's delivery guarantees, and ignores properties that only sluice has"
	}
}
