package agentstore

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// owner tells an agent from others of its name. persistence/FORMAT.md has its format.
type owner struct {
	// Config are URLs, or absolute paths with their symbolic links unresolved: a link may lead
	// elsewhere after each deployment. It is empty if the configuration came through a pipe.
	Config  []string  `json:"config"`
	Sources endpoints `json:"sources"`
	Sinks   endpoints `json:"sinks"`
	// Dirs are the checkpointDirs and dataDirs at the last start. nil is unknown: see
	// search.presumedDirs.
	Dirs []string `json:"dirs"`
	// Former were among its uses before, newest first. The store may still hold their events.
	Former []string `json:"former,omitempty"`
	// Channels are the state names of those that the agent runs.
	Channels []string `json:"channels,omitempty"`
	// MoveDue is set until the store has followed a change of Dirs.
	MoveDue bool `json:"moveDue,omitempty"`
	// Apart are hashes of the ids of stores that other instances of the agent own, newest first: they
	// have run at the same time, or the operator has left their events behind.
	Apart []string `json:"apart,omitempty"`
	// Node is the name of the node if sluice serve has run the agent last.
	Node string `json:"node,omitempty"`
}

const formerMax = 100

// uses are the directories, sources and sinks of an agent.
func (o owner) uses() []string { return slices.Concat(o.Dirs, o.Sources.IDs, o.Sinks.IDs) }

// endpoints are the files, ports, topics and servers that one side of an agent uses. They are
// kept as hashes, since the file is not encrypted.
type endpoints struct {
	// IDs are sorted, and omit what anyRun masks. A component that uses nothing, such as a logger sink, has none.
	IDs []string `json:"ids,omitempty"`
	// Written covers all endpoints without the working directory, which may move with the configuration.
	Written string `json:"written"`
	// Variables are those whose values are part of the endpoints, by name.
	Variables map[string]string `json:"variables,omitempty"`
}

// variedFrom reports whether a variable, and not only an edit, makes the endpoints differ.
func (e endpoints) variedFrom(other endpoints) bool {
	for name, value := range e.Variables {
		if was, ok := other.Variables[name]; ok && was != value {
			return e.Written != other.Written
		}
	}
	return false
}

// endpointProperties say what a built-in component reads or writes. Hashes of them are stored,
// so a change for an existing kind looks like an edit of every such component.
var endpointProperties = strings.Fields(`bind host hostname hostNames port ports endpoint command spoolDir includePattern
	positionFile sink.directory sink.pathManager.prefix hdfs.path hdfs.filePrefix kafka.bootstrap.servers zookeeperConnect
	kafka.topics kafka.topics.regex kafka.topic kafka.consumer.group.id topic group hibernate.connection.url connection.url
	table custom.query zookeeperQuorum indexName`)

var (
	variableReference = regexp.MustCompile(`\$\{(?:env:|sys:)?([\w.-]+)`)
	secretName        = regexp.MustCompile(`(?i)passw|secret|token|key|credential|jaas`)
	// releaseDir is a directory that deployment tools create for each version.
	releaseDir = regexp.MustCompile(`/releases/[^/]*\d[^/]*/`)
	date       = regexp.MustCompile(`20\d\d[-/._]?(0[1-9]|1[0-2])[-/._]?[0-3]\d+`)
	mktempFile = regexp.MustCompile(`/tmp\.[[:alnum:]]{10}(\.\w+)?$`)
	descriptor = regexp.MustCompile(`^/(dev/stdin$|dev/fd/|proc/self/fd/)`)
	notInTag   = regexp.MustCompile(`[^\w-]`)
)

func ownerOf(r Request) owner {
	o := owner{Sources: endpointsOf(r, r.Agent.Sources), Sinks: endpointsOf(r, r.Agent.Sinks), Node: r.Node}
	for _, path := range r.Definition.Paths {
		if r.Definition.Remote != nil {
			o.Config = append(o.Config, path)
		} else if !descriptor.MatchString(path) {
			o.Config = append(o.Config, absolute(path))
		}
	}
	return o
}

func endpointsOf(r Request, components []topologies.Component) endpoints {
	if len(components) == 0 {
		components = r.Agent.Channels // a Kafka channel needs no source, or no sink
	}
	e := endpoints{Variables: map[string]string{}}
	var all string
	for _, c := range components {
		if text := endpoint(c, absolute); text != "" {
			all += endpoint(c, filepath.Clean) + "\n"
			e.IDs = append(e.IDs, c.Kind.Name+":"+hash(anyRun(text)))
		}
	}
	slices.Sort(e.IDs)
	e.Written = hash(all)
	for _, f := range r.Definition.Files {
		for _, reference := range variableReference.FindAllStringSubmatch(f.Text, -1) {
			name := reference[1]
			value := cmp.Or(r.Definition.Properties[name], os.Getenv(name))
			// An unset variable counts too: its default may be in the endpoints.
			if strings.Contains(all, strings.Trim(value, "~./")) && !secretName.MatchString(name) {
				e.Variables[name] = hash(anyRelease(value + "/"))
			}
		}
	}
	for _, uri := range r.URIs { // a query may select the agent, or be a token that changes
		if _, query, ok := strings.Cut(uri, "?"); ok {
			e.Variables["?"] += hash(query)
		}
	}
	return e
}

// endpoint returns the values that say what c reads or writes, one in a line.
func endpoint(c topologies.Component, resolve func(path string) string) string {
	if c.Kind == nil {
		return ""
	}
	names := slices.Clone(endpointProperties)
	for _, group := range slices.Sorted(slices.Values(c.Settings.List("filegroups"))) {
		names = append(names, "filegroups."+group)
	}
	if c.Kind.Factory != nil { // any property of a plugin may say it
		names = slices.DeleteFunc(slices.Sorted(maps.Keys(c.Settings.Values())), secretName.MatchString)
	}
	var values []string
	for _, name := range names {
		if c.Settings.Written(name) == "" {
			continue
		}
		value := topologies.Redact(c.Settings.Path(name))
		if p, ok := c.Kind.Property(name); ok && p.Type == kinds.Path {
			value = resolve(value)
		}
		if name == "command" && !strings.Contains(" "+value, " /") { // it reads in the working directory
			value += " " + resolve(".") + "/"
		}
		values = append(values, value)
	}
	return strings.Join(values, "\n")
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && !strings.Contains(path, "://") {
		return abs
	}
	return path
}

func anyRelease(path string) string { return releaseDir.ReplaceAllLiteralString(path, "/releases/*/") }

// anyRun masks what a start script may change with each run of one agent: the release, the
// date, and the host's name, which changes with each container.
func anyRun(text string) string {
	if host, _ := os.Hostname(); host != "" {
		text = strings.ReplaceAll(text, host, "HOST")
	}
	return date.ReplaceAllLiteralString(anyRelease(text), "DATE")
}

func hash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// String names the configuration in messages.
func (o owner) String() string {
	return cmp.Or(servertext.OneLine(strings.Join(o.Config, " ")), "a piped configuration")
}

// tag returns the nth choice for the end of a store's name, such as ".web@3fa9c104".
func (o owner) tag(n int) string {
	config := anyRelease(strings.Join(o.Config, "\n"))
	word, _, _ := strings.Cut(filepath.Base(config), ".")
	return fmt.Sprintf(".%.24s@%.8s", notInTag.ReplaceAllString(word, ""), hash(fmt.Sprint(config, o.Sources.Variables, o.Sinks.Variables, n)))
}

// ownerFile is among the files that a backup includes.
func ownerFile(store, agent string) string {
	return filepath.Join(store, "agents", agent, "owner.json")
}

// readOwner returns the store's owner and its name, which is preferred if there are several. The
// name is "" if there is none. A damaged file counts as none, so that the store's content decides.
func readOwner(store, preferred string) (found owner, name string) {
	agents, _ := os.ReadDir(filepath.Join(store, "agents")) // a missing directory has none
	for _, a := range agents {
		var o owner
		text, err := os.ReadFile(ownerFile(store, a.Name()))
		valid := err == nil && json.Unmarshal(text, &o) == nil && !slices.Contains(o.Sources.IDs, "renamed")
		if valid && name != preferred {
			found, name = o, a.Name()
		}
	}
	return found, name
}

func (o owner) write(store, agent string) error {
	path := ownerFile(store, agent)
	text, err := json.Marshal(o)
	if old, _ := os.ReadFile(path); err != nil || bytes.Equal(old, text) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	err = durable.File{Path: path, KeepOwner: true}.Replace(text)
	return errors.Join(err, durable.SyncDir(filepath.Join(store, "agents")), durable.SyncDir(store))
}
