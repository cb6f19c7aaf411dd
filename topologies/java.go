package topologies

import (
	"fmt"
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

// java tells where the class of a Java component or part comes from.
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
