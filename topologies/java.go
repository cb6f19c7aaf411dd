package topologies

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// ClassRefusal says why typ names no Java class that can run as a kind of the category.
// It is nil if typ names a kind that runs, or is a mistyped alias rather than a class.
func ClassRefusal(set *kinds.Set, category kinds.Category, typ string) *kinds.Refusal {
	why := set.Refusal(category, typ)
	if _, listed := set.Lookup(category, typ); listed || !strings.ContainsAny(typ, ".$") {
		return why
	}
	if why == nil {
		why = &kinds.Refusal{Code: "SL0125", Message: "sluice does not know the class " + typ, Hint: "see: sluice explain SL0125"}
	}
	hinted := *why
	if meant := mistypedClass(set, category, typ); meant != "" && (why.Code == "SL0125" || strings.EqualFold(meant, typ+"$Builder")) {
		hinted.Hint = fmt.Sprintf("did you mean %q?", meant)
	}
	for _, other := range []kinds.Category{kinds.Source, kinds.Channel, kinds.Sink} {
		if slices.ContainsFunc(set.All(other), func(k *kinds.Kind) bool { return k.Is(typ) }) {
			hinted.Hint = fmt.Sprintf("%q is a %s", typ, other)
		}
	}
	return &hinted
}

// mistypedClass returns the class of Flume that typ is a typo of, or "". It must be in
// the same package: a user's own TimestampInterceptor does not do what Flume's does.
func mistypedClass(set *kinds.Set, category kinds.Category, typ string) string {
	packageOf := func(class string) string { return strings.ToLower(class[:strings.LastIndexByte(class, '.')+1]) }
	var neighbours []string
	for _, k := range set.All(category) {
		for _, class := range append([]string{k.Class}, k.Aliases...) {
			if strings.EqualFold(class, typ+"$Builder") || strings.EqualFold(strings.ReplaceAll(class, "$", "."), typ) {
				return class
			}
			if packageOf(class) == packageOf(typ) {
				neighbours = append(neighbours, class[len(packageOf(class)):])
			}
		}
	}
	at := strings.LastIndexByte(typ, '.') + 1
	if near, ok := Nearest(typ[at:], neighbours); ok && at > 0 {
		return typ[:at] + near
	}
	return ""
}

// refusedClass reports a type that is a class that cannot run, and says whether it is one.
func (v *validator) refusedClass(who string, set *kinds.Set, category kinds.Category, typ Value) bool {
	why := ClassRefusal(set, category, strings.TrimSpace(typ.Text))
	if why == nil || typ.Secret {
		return false
	}
	v.atValue(why.Code, Error, typ, "%s: %s", who, why.Message).Hint = why.Hint
	return true
}

// java tells where the class of a Java component, or of one nested in it, comes from.
func (v *validator) java(who string, kind *kinds.Kind, typ Value, values map[string]Value) {
	class, ok := javaclass.Of(kind)
	if !ok {
		return
	}
	v.atValue("SL0504", Note, typ, "%s: the %s %s runs in a JVM, from %s", who, kind.Category, class.Name, class.Origin)
	v.delegated(who, kind, values)
	if kind.Category == kinds.Channel && !class.Durable {
		v.atValue("SL0507", Warning, typ, "%s: sources count an event as stored once %s has it, so what that class keeps only in memory is lost when its JVM ends", who, class.Name).
			Hint = "unless the class stores events durably, use a file channel"
	}
	if len(class.Damaged) > 0 {
		v.atValue("SL0505", Warning, typ, "%s: Java will skip part of the class path: %s", who, strings.Join(class.Damaged, "; ")).
			Hint = "copy these files again, or remove them"
	}
}

// sameKind compares kinds by name, since each load of a definition has its own.
func sameKind(a, b *kinds.Kind) bool {
	return a == b || a != nil && b != nil && a.Name == b.Name && a.Class == b.Class && (a.Factory == nil) == (b.Factory == nil)
}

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
		for _, nested := range Parts(kind, values) {
			if nested.Property.Category == kinds.Interceptor {
				delegate(nested.Name, nested.Kind, nested.Values)
			}
		}
		delegate("type", kind, values)
	}
	return values["type"].Text
}

// needsFlume returns the property for which the built-in kind k will not do, or "".
// Classes that are not on the class path do not count: k's own checks report them.
func needsFlume(k *kinds.Kind, values map[string]Value) string {
	for _, nested := range Parts(k, values) {
		if _, java := javaclass.Of(nested.Kind); java && javaclass.NeedsItsComponent(nested.Property.Category) {
			return nested.Name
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
