package javaclass

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// interfaces are what Flume wants of a class, for each category that can run in a JVM.
var interfaces = map[kinds.Category]string{
	kinds.Source:       "org.apache.flume.Source",
	kinds.Sink:         "org.apache.flume.Sink",
	kinds.Interceptor:  "org.apache.flume.interceptor.Interceptor$Builder",
	kinds.Serializer:   "org.apache.flume.serialization.EventSerializer$Builder",
	kinds.Deserializer: "org.apache.flume.serialization.EventDeserializer$Builder",
	kinds.Handler:      "org.apache.flume.source.http.HTTPSourceHandler",
	kinds.Selector:     "org.apache.flume.ChannelSelector",
	kinds.ConfigFilter: "org.apache.flume.configfilter.ConfigFilter",
	kinds.Extractor:    "org.apache.flume.interceptor.RegexExtractorInterceptorSerializer",
	kinds.PathManager:  "org.apache.flume.formatter.output.PathManager$Builder",
	kinds.Channel:      "org.apache.flume.Channel",
	kinds.Processor:    "org.apache.flume.SinkProcessor",
	kinds.SinkSelector: "org.apache.flume.sink.LoadBalancingSinkProcessor$SinkSelector",

	kinds.DocumentSerializer: esPackage + "ElasticSearchEventSerializer",
	kinds.IndexNameBuilder:   esPackage + "IndexNameBuilder",

	kinds.HBaseSerializer: object, // each of the three sinks has its own interface
	anyClass:              object,
}

// anyClass is the category in which Present looks.
const anyClass kinds.Category = "class"

const esPackage = "org.apache.flume.sink.elasticsearch."

const object = "java.lang.Object"

// coreJars are the jars that every plugin needs, each with one of its classes.
var coreJars = []struct{ jar, class string }{
	{"flume-ng-core", "org.apache.flume.Channel"},
	{"flume-ng-configuration", "org.apache.flume.Context"},
	{"flume-ng-sdk", "org.apache.flume.Event"},
	{"slf4j-api", "org.slf4j.Logger"},
	{"guava", "com.google.common.base.Preconditions"},
}

// className also keeps a type from naming a file outside the class path.
var className = regexp.MustCompile(`^[\pL_$][\pL\pN_$]*(\.[\pL_$][\pL\pN_$]*)*$`)

type question struct {
	category kinds.Category
	typ      string
}

type answer struct {
	kind *kinds.Kind
	why  *kinds.Refusal
}

// resolver turns the class names of one definition into kinds.
type resolver struct {
	policy  Policy
	listing func() *listing

	mu      sync.Mutex
	answers map[question]answer
}

// Resolve implements kinds.Resolver.
func (r *resolver) Resolve(set *kinds.Set, c kinds.Category, typ string, refused *kinds.Kind) (*kinds.Kind, *kinds.Refusal) {
	typ = strings.TrimSpace(typ)
	if !className.MatchString(strings.TrimPrefix(typ, Prefix)) {
		return nil, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	a, ok := r.answers[question{c, typ}]
	if !ok {
		a.kind, a.why = r.resolve(set, c, typ, refused)
		r.answers[question{c, typ}] = a
	}
	return a.kind, a.why
}

func (r *resolver) resolve(set *kinds.Set, c kinds.Category, typ string, refused *kinds.Kind) (*kinds.Kind, *kinds.Refusal) {
	typ, forced := strings.CutPrefix(typ, Prefix)
	if interfaces[c] == "" {
		return nil, nil
	}
	s := r.listing()
	names := []string{typ}
	if refused != nil {
		names = slices.Concat(names, []string{refused.Class}, refused.Aliases)
	}
	for _, name := range names {
		file, origin, err := s.find(name)
		if origin == "" {
			continue
		}
		if err != nil {
			return nil, &kinds.Refusal{Code: "SL0501", Message: fmt.Sprintf("cannot read the class %s in %s: %v", name, origin, reason(err)), Hint: "copy or build it again"}
		}
		if why := cmp.Or(s.checkCore(name), s.checkClass(c, name, file), r.checkRuns(s, name)); why != nil {
			return nil, why
		}
		kind := Kind(set, c, Class{Name: name, Runtime: s.runtimeOf(name), Origin: origin, Damaged: s.damaged, Durable: s.durable(file)})
		if refused != nil {
			kind.BatchProperty = refused.BatchProperty
		}
		return kind, nil
	}
	switch {
	case refused != nil:
		return nil, &kinds.Refusal{Code: "SL0126", Hint: s.howToAdd() + ". " + refused.Note,
			Message: fmt.Sprintf("the %s %q needs the Java class %s, which was not found; %s", c, refused.Name, refused.Class, s.whereLooked())}
	case forced:
		return nil, &kinds.Refusal{Code: "SL0125", Hint: s.howToAdd() + "; see also: sluice explain SL0506",
			Message: fmt.Sprintf("these properties need Flume's own %s, but its class %s was not found; %s", c, typ, s.whereLooked())}
	case !strings.ContainsAny(typ, ".$"): // more likely a mistyped alias
		return nil, nil
	}
	return nil, &kinds.Refusal{Code: "SL0125", Message: fmt.Sprintf("class %s not found; %s", typ, s.whereLooked()), Hint: s.hintForMissing(set, c, typ)}
}

// checkRuns says why no JVM can start.
func (r *resolver) checkRuns(s *listing, name string) *kinds.Refusal {
	switch {
	case !r.policy.AllowExec && !r.policy.Inspect:
		return &kinds.Refusal{Code: "SL0503", Message: "the Java class " + name + " runs in a child process, which this node does not allow",
			Hint: "start the node with --allow-exec"}
	case s.noJava != nil:
		return &kinds.Refusal{Code: "SL0502", Message: fmt.Sprintf("the class %s needs Java, but %v", name, s.noJava),
			Hint: "install Java 8 or later, and set JAVA_HOME"}
	}
	return nil
}

// checkCore says which of Flume's own jars are missing.
func (s *listing) checkCore(name string) *kinds.Refusal {
	var missing []string
	for _, core := range coreJars {
		if _, origin, _ := s.find(core.class); origin == "" {
			missing = append(missing, core.jar)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &kinds.Refusal{Code: "SL0502",
		Message: fmt.Sprintf("the class %s needs Flume's own jars, and these were not found: %s; %s", name, strings.Join(missing, ", "), s.whereLooked()),
		Hint:    "set FLUME_HOME to the directory that holds Flume's lib"}
}

// checkClass says why the class cannot be a kind of category c.
func (s *listing) checkClass(c kinds.Category, name string, file classFile) *kinds.Refusal {
	if s.fits(c, file) {
		return nil
	}
	why := &kinds.Refusal{Code: "SL0501", Message: fmt.Sprintf("the class %s does not implement %s", name, interfaces[c])}
	if s.mayImplement(file, interfaces[c]) {
		why.Message = fmt.Sprintf("the class %s is abstract", name)
	}
	if c == kinds.DocumentSerializer && s.mayImplement(file, esPackage+"ElasticSearchIndexRequestBuilderFactory") {
		why.Message = fmt.Sprintf("the class %s is an ElasticSearchIndexRequestBuilderFactory, which needs the transport client that Elasticsearch 8 removed", name)
		why.Hint = "implement ElasticSearchEventSerializer instead, and IndexNameBuilder for the index"
		return why
	}
	for _, nested := range slices.Concat(file.nested, []string{name + "$Builder", name + "Builder"}) {
		if s.hasFitting(c, nested) {
			why.Hint = fmt.Sprintf("name its builder: %s", nested)
			return why
		}
	}
	for _, other := range kinds.Categories() {
		if interfaces[other] != "" && interfaces[other] != object && s.fits(other, file) {
			why.Hint = fmt.Sprintf("it is a Flume %s", other)
		}
	}
	return why
}

// durable reports whether the nearest of Flume's own classes above file is a channel that stores every event.
func (s *listing) durable(file classFile) bool {
	for range maxAncestors {
		if name, ok := strings.CutPrefix(file.name, "org.apache.flume.channel."); ok {
			return name == "file.FileChannel" || name == "kafka.KafkaChannel" || name == "jdbc.JdbcChannel"
		}
		parent, origin, err := s.find(file.parents[0])
		if origin == "" || err != nil {
			break
		}
		file = parent
	}
	return false
}

func (s *listing) fits(c kinds.Category, file classFile) bool {
	return !file.abstract && s.mayImplement(file, interfaces[c])
}

func (s *listing) hasFitting(c kinds.Category, name string) bool {
	file, origin, err := s.find(name)
	return origin != "" && err == nil && s.fits(c, file)
}
