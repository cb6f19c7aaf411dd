package kinds

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Set is the built-in kinds together with those that a program adds. It does not
// change once made. The nil *Set holds the built-in kinds alone.
type Set struct {
	byCategory map[Category][]*Kind
	resolver   Resolver
}

// common lists the categories that can be extended, with the properties that every
// kind of that category has.
var common = map[Category][]Property{Source: sourceCommon, Sink: sinkCommon, Interceptor: typeOnly}

// NewSet returns the built-in kinds and custom ones: sources, sinks and interceptors,
// each with a Factory and only its own Properties. No name may be taken by another kind
// of the same category, unless that is one that sluice refuses (Support is Missing).
func NewSet(custom ...Kind) (*Set, error) {
	if len(custom) == 0 {
		return nil, nil
	}
	s := &Set{byCategory: map[Category][]*Kind{}}
	for category := range common {
		for _, k := range all[category] {
			s.byCategory[category] = append(s.byCategory[category], s.adopt(*k))
		}
	}
	for _, k := range custom {
		if err := s.add(k); err != nil {
			return nil, fmt.Errorf("custom %s %q: %w", cmp.Or(k.Category, "kind"), k.Name, err)
		}
	}
	return s, nil
}

// All lists the kinds of category c.
func (s *Set) All(c Category) []*Kind {
	if s == nil || s.byCategory[c] == nil {
		return all[c]
	}
	return s.byCategory[c]
}

// Lookup finds the kind of category c that typ names.
func (s *Set) Lookup(c Category, typ string) (*Kind, bool) {
	k, _ := s.resolve(c, typ)
	return k, k != nil
}

// Set returns the set that k was found in, which also holds the kinds nested in it,
// such as a source's interceptors. k may be nil.
func (k *Kind) Set() *Set {
	if k == nil {
		return nil
	}
	return k.set
}

func (s *Set) adopt(k Kind) *Kind {
	k.set = s
	return &k
}

func (s *Set) add(k Kind) error {
	switch {
	case common[k.Category] == nil:
		return errors.New("only sources, sinks and interceptors can be added; make it with SourceKind, SinkKind or InterceptorKind")
	case k.Factory == nil:
		return errors.New("its constructor is nil")
	}
	k.Class = cmp.Or(k.Class, k.Name)
	k.Aliases = slices.Clone(k.Aliases)
	k.Properties = with(common[k.Category], k.Properties...)
	if err := cmp.Or(s.checkNames(&k), checkProperties(&k)); err != nil {
		return err
	}
	// In front, so that it is found instead of a refused kind of the same name.
	s.byCategory[k.Category] = slices.Insert(s.byCategory[k.Category], 0, s.adopt(k))
	return nil
}

var kindName = regexp.MustCompile(`^[\pL_][\pL\pN_.$-]*$`)

func (s *Set) checkNames(k *Kind) error {
	for _, name := range append([]string{k.Name, k.Class}, k.Aliases...) {
		switch other, taken := s.Lookup(k.Category, name); {
		case !kindName.MatchString(name):
			return fmt.Errorf("%q is not a valid name: begin with a letter, and use letters, digits and _ . $ -", name)
		case taken && other.Factory != nil:
			return fmt.Errorf("the name %q is registered twice (names ignore case)", name)
		case taken && other.Support != Missing:
			return fmt.Errorf("the name %q belongs to the built-in %s %q (names ignore case); choose another", name, other.Category, other.Name)
		}
	}
	return nil
}

// checkProperties finds the mistakes in a table that would otherwise be reported against a
// user's file. A property without a Type becomes a String.
func checkProperties(k *Kind) error {
	seen := map[string]bool{"instances": k.Category == Sink} // YAML uses it for scaling
	for i := range k.Properties {
		p := &k.Properties[i]
		p.Type = cmp.Or(p.Type, String)
		if seen[p.Name] {
			return fmt.Errorf("property %q is listed twice, or is one that every %s has", p.Name, k.Category)
		}
		seen[p.Name] = true
		if err := checkProperty(p); err != nil {
			return fmt.Errorf("property %q: %w", p.Name, err)
		}
	}
	if k.BatchProperty != "" && !seen[k.BatchProperty] {
		return fmt.Errorf("BatchProperty %q is not among its properties", k.BatchProperty)
	}
	return nil
}

func checkProperty(p *Property) error {
	switch {
	case p.Name == "" || strings.ContainsAny(p.Name, " \t\r\n="):
		return errors.New("want a name without blanks or =")
	case p.Required && p.Default != "":
		return errors.New("it is required and has a default; remove one")
	case p.Min > p.Max:
		return fmt.Errorf("its Min (%d) is above Max (%d); set both", p.Min, p.Max)
	}
	switch p.Type {
	case String, Bool, List, Path, Regex, Charset:
	case Int, Long, Duration:
		return checkNumber(p)
	case Enum:
		if len(p.Values) == 0 || p.Default != "" && !slices.Contains(p.Values, p.Default) {
			return errors.New("an enum needs Values, with its default among them")
		}
	case Class:
		if all[p.Category] == nil {
			return errors.New("a class needs the Category of its kinds")
		}
	default:
		return fmt.Errorf("unknown type %q", p.Type)
	}
	return nil
}

func checkNumber(p *Property) error {
	if p.Type == Duration && p.Unit != "ms" && p.Unit != "s" {
		return errors.New(`a duration needs the Unit "ms" or "s"`)
	}
	if p.Default == "" {
		return nil
	}
	n, err := strconv.ParseInt(p.Default, 10, 64)
	if err != nil || (p.Min != 0 || p.Max != 0) && (n < p.Min || n > p.Max) {
		return fmt.Errorf("the default %q is not a whole number within Min and Max", p.Default)
	}
	return nil
}

// A Resolver supplies the kinds that a Set has no table for, such as Java classes.
// It must give the same answer each time, and be safe for concurrent use.
type Resolver interface {
	// Resolve returns the kind that typ names, made with [Set.Open], or why there is
	// none. refused is the Missing kind that typ names, if any. Two nils mean that typ
	// is none of the resolver's business.
	Resolve(s *Set, c Category, typ string, refused *Kind) (*Kind, *Refusal)
}

// Refusal says why a Resolver has no kind for a type.
type Refusal struct {
	Code    string // of the diagnostic: "SL0125"
	Message string
	Hint    string
}

// WithResolver returns the kinds of s, and those that r supplies. s may be nil.
func (s *Set) WithResolver(r Resolver) *Set {
	out := &Set{byCategory: map[Category][]*Kind{}, resolver: r}
	for _, category := range []Category{Source, Sink, Interceptor, Processor} { // those whose nested components it may supply
		for _, k := range s.All(category) {
			out.byCategory[category] = append(out.byCategory[category], out.adopt(*k))
		}
	}
	return out
}

// Open returns k as a kind of s that accepts any property, beside those that every
// kind of its category has.
func (s *Set) Open(k Kind) *Kind {
	k.Properties = with(common[k.Category], Property{Name: "*", Type: String, Meaning: "Passed on as written."})
	return s.adopt(k)
}

// Refusal says why the resolver of s has no kind for typ. It is nil where typ names a
// kind that runs, or the resolver has nothing to say.
func (s *Set) Refusal(c Category, typ string) *Refusal {
	_, why := s.resolve(c, typ)
	return why
}

// resolve prefers a listed kind that runs, then the resolver's, then a refused one.
func (s *Set) resolve(c Category, typ string) (*Kind, *Refusal) {
	var listed *Kind
	for _, k := range s.All(c) {
		if k.Is(typ) {
			listed = k
			break
		}
	}
	if s == nil || s.resolver == nil || listed != nil && listed.Support != Missing {
		return listed, nil
	}
	k, why := s.resolver.Resolve(s, c, typ, listed)
	if k == nil {
		return listed, why
	}
	return k, nil
}
