package edge

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

// Policy reads deployed definitions within what the host's owner allows.
type Policy struct {
	Config
	// Dir is the data directory, which no topology may name.
	Dir string
	// Properties are the host's own -D options.
	Properties map[string]string
}

// CheckRoots keeps deployments out of the data directory, which has the host's credentials.
func (p *Policy) CheckRoots() error {
	for _, root := range slices.Concat(p.AllowRead, p.AllowWrite) {
		if contains(root, p.Dir) || contains(p.Dir, root) {
			return fmt.Errorf("the allowed path %s overlaps the data directory %s; narrow it, or move --data", root, p.Dir)
		}
	}
	return nil
}

// Read is load.Read on this host. It opens no file that is not allowed, and returns no topology that names one.
func (p *Policy) Read(files []flume.File, o load.Options) (*topologies.Topology, []topologies.Fault, error) {
	deployed := o.Sys
	o.Host, o.Sys = map[string]string{}, map[string]string{}
	maps.Copy(o.Sys, p.Properties)
	for key, value := range deployed {
		if name, ok := strings.CutPrefix(key, hostProperty); ok {
			o.Host[name] = value
		} else {
			o.Sys[key] = value
		}
	}
	o.File = func(path string) ([]byte, error) {
		if err := p.allow(path, false); err != nil {
			return nil, err
		}
		return textfile.ReadRegular(path, 1<<20)
	}
	t, faults, err := load.Read(files, o)
	if err != nil {
		return nil, nil, err
	}
	for _, a := range t.Agents {
		for _, c := range slices.Concat(a.Sources, a.Channels, a.Sinks) {
			if err := p.check(c.Kind, c.Settings.Values()); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", c.Settings.Name(), err)
			}
		}
		for i := range a.Sources {
			p.placeState(a.Name, &a.Sources[i])
		}
	}
	return t, faults, nil
}

// Confine has the components of t check the paths that events name. It comes after the last change of their settings.
func (p *Policy) Confine(t *topologies.Topology) {
	for _, a := range t.Agents {
		for _, components := range [][]topologies.Component{a.Sources, a.Channels, a.Sinks} {
			for i := range components {
				components[i].Settings = components[i].Settings.WithReadPolicy(p)
			}
		}
	}
}

// CheckRead implements topologies.ReadPolicy.
func (p *Policy) CheckRead(path string) error { return p.allow(path, false) }

// placeState moves the files that a source writes by default into the data directory.
func (p *Policy) placeState(agent string, c *topologies.Component) {
	for _, name := range []string{"positionFile", "status.file.path"} {
		if property, ok := c.Kind.Property(name); ok && property.Type == kinds.Path && !c.Settings.Has(name) {
			values := c.Settings.Values()
			values[name] = topologies.Value{Text: filepath.Join(p.Dir, "positions", agent+"."+c.Name)}
			c.Settings = c.Settings.WithValues(values)
		}
	}
}

var (
	// written are the properties whose paths are written to.
	written = []string{"positionFile", "spoolDir", "trackerDir", "status.file.path", "sink.directory", "hdfs.path", "warehouse", "catalog.location"}
	// untypedPath matches the names that hold a path, though no kind says so: settings of Kafka's
	// clients, JAAS options and parameters of JDBC drivers.
	untypedPath = regexp.MustCompile(`(?i)(\.location|\.file|keytab|ticketcache|passwordFile|ssl(root)?cert|sslkey|(key|trust)store(url)?)$|^filegroups\.`)
	// switchName matches those of them that are true or false.
	switchName = regexp.MustCompile(`(?i)(useKeyTab|useTicketCache|fallbackToSystem(Key|Trust)Store)$`)
	// userNamed matches the properties whose names end in that of a header or a field.
	userNamed = regexp.MustCompile(`^(headers?|defaults|resource)\.`)
	// namePart matches those that are appended to a path.
	namePart   = regexp.MustCompile(`(?i)(prefix|suffix|extension|\.file\.name|^trackerDir)$`)
	remoteURL  = regexp.MustCompile(`^(hdfs|s?webhdfs|s3[an]?)://`)
	fileScheme = regexp.MustCompile(`^(?i)file:(//)?`)
)

func (p *Policy) check(kind *kinds.Kind, values map[string]topologies.Value) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := p.checkValue(kind, name, values[name].Text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if _, named := values["directory"]; kind.Name == "journald" && !named {
		for _, dir := range kinds.JournalDirectories() {
			if err := p.CheckRead(dir); err != nil {
				return fmt.Errorf("the journal is in %s: %w", strings.Join(kinds.JournalDirectories(), " and "), err)
			}
		}
	}
	for _, part := range topologies.Parts(kind, values) {
		if part.Kind != nil {
			if err := p.check(part.Kind, part.Values); err != nil {
				return fmt.Errorf("%s%w", part.Prefix, err)
			}
		}
	}
	return nil
}

func (p *Policy) checkValue(kind *kinds.Kind, name, text string) error {
	property, known := kind.Property(name)
	takesURL := slices.Contains([]string{"hdfs.path", "spoolDir", "warehouse", "catalog.location"}, name) || strings.HasSuffix(name, "schemaURL")
	switch {
	case namePart.MatchString(name) && climbs(text):
		return errors.New(`".." is not allowed on an edge host`)
	case strings.HasPrefix(name, "interceptors."), // check looks at each part by itself
		known && property.Type != kinds.Path && userNamed.MatchString(name),
		name == "trackerDir" && filepath.IsLocal(strings.TrimSpace(text)) && !strings.Contains(text, "~"):
	case takesURL && remoteURL.MatchString(text):
	case takesURL:
		return p.allow(fileScheme.ReplaceAllString(text, ""), slices.Contains(written, name))
	case name == "dataDirs": // searched for events that Flume has left
		for dir := range strings.SplitSeq(text, ",") {
			if err := p.CheckRead(strings.TrimSpace(dir)); err != nil {
				return err
			}
		}
	case known && property.Type == kinds.Path:
		return p.allow(text, slices.Contains(written, name))
	default:
		for _, o := range append(embeddedOptions(name, text), [2]string{name, text}) {
			value := strings.TrimSpace(o[1])
			isPath := untypedPath.MatchString(o[0]) && !switchName.MatchString(o[0]) || strings.HasSuffix(strings.ToLower(o[0]), "url") && fileScheme.MatchString(value)
			if isPath && p.CheckRead(fileScheme.ReplaceAllString(value, "")) != nil {
				return errors.New("it names a file that this host does not allow to be read; see --allow-read") // the text may hold a password
			}
		}
	}
	return nil
}

// embeddedOptions returns the names and values inside a JAAS entry or a JDBC URL.
func embeddedOptions(name, text string) (options [][2]string) {
	switch {
	case strings.HasSuffix(name, "jaas.config"):
		entry, _ := jaas.Parse(text) // the component refuses what does not parse
		for key, value := range entry.Options {
			options = append(options, [2]string{key, value})
		}
	case strings.HasSuffix(name, "connection.url"):
		_, query, _ := strings.Cut(text, "?")
		for pair := range strings.SplitSeq(query, "&") {
			key, value, _ := strings.Cut(pair, "=")
			if plain, err := url.QueryUnescape(value); err == nil {
				value = plain
			}
			options = append(options, [2]string{key, value})
		}
	}
	return options
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// unescape decodes what a URL would, and leaves Flume's other escapes.
func unescape(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		plain, _ := url.PathUnescape(escape) // the pattern has checked it
		return plain
	})
}

func climbs(path string) bool {
	return slices.Contains(strings.Split(strings.TrimSpace(unescape(path)), "/"), "..")
}

func (p *Policy) allow(path string, write bool) error {
	if !filepath.IsAbs(path) || climbs(path) {
		return fmt.Errorf(`%q: on an edge host a path must be absolute, without ".."`, path)
	}
	roots, verb := slices.Concat(p.AllowRead, p.AllowWrite), "read"
	if write {
		roots, verb = p.AllowWrite, "write"
	}
	resolved := resolve(strings.TrimSpace(path))
	below := func(root string) bool { return contains(root, resolved) }
	if !slices.ContainsFunc(roots, below) {
		return fmt.Errorf("this host does not let deployments %s %s; its owner can allow that with --allow-%[1]s", verb, resolved)
	}
	return nil
}

func contains(root, path string) bool {
	rel, err := filepath.Rel(resolve(root), resolve(path))
	return err == nil && filepath.IsLocal(rel)
}

// resolve follows the symbolic links in as much of an absolute path as exists.
func resolve(path string) string {
	path = filepath.Clean(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// maxPrecheckBytes is above the largest release with its labels.
const maxPrecheckBytes = 1 << 20

// ServePrecheck answers a request to fleet.PrecheckPath on the host of that name. It starts nothing.
func ServePrecheck(w http.ResponseWriter, r *http.Request, host string, deployments *deploy.Deployments) {
	var q fleet.Precheck
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxPrecheckBytes)).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	refusal := ""
	if _, _, err := deployments.Plan(revision{q.Assignment, q.Labels}.definition(host)); err != nil {
		refusal = explain(err)
	}
	_ = json.NewEncoder(w).Encode(refusal) // the node notices
}
