package kinds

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
	for _, category := range []Category{Source, Sink, Interceptor, Processor} { // those whose parts it may supply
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
