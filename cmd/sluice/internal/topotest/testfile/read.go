package testfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// The limits of a file. docs/pipelines/testing.md states them.
const (
	fileMax     = 1 << 20 // bytes
	valuesMax   = 100_000
	expandedMax = 16 << 20 // bytes
	testsMax    = 200
	nameMax     = 200 // bytes
	timeoutMax  = time.Hour
	errorsMax   = 100
	choicesMax  = 20 // listed in a hint
)

// DefaultTimeout is the Timeout of a test that sets none.
const DefaultTimeout = 30 * time.Second

// Error is a mistake in a test file, or in its topology.
type Error struct {
	Pos     topologies.Pos
	Message string // what is wrong
	Hint    string // the next step; may be empty
}

func (e Error) Error() string {
	if e.Hint == "" {
		return fmt.Sprintf("%s: %s", e.Pos, e.Message)
	}
	return fmt.Sprintf("%s: %s; %s", e.Pos, e.Message, e.Hint)
}

// Read reads the test file at path and the topology that it names. It returns either the
// file or all of its errors, in the order of their lines.
func Read(path string) (*File, []Error) {
	text, err := textfile.Read(path, fileMax)
	if err != nil {
		return nil, []Error{{topologies.Pos{File: path}, "cannot read the file: " + reason(err), "give a test file; sluice test --init flume.conf writes one"}}
	}
	return Parse(path, text)
}

// reason is err without the path, which the position already has.
func reason(err error) string {
	if bad, ok := errors.AsType[*fs.PathError](err); ok {
		return bad.Err.Error()
	}
	return err.Error()
}

// Parse is Read for a text that is at hand.
func Parse(path string, text []byte) (*File, []Error) {
	text = textfile.Clean(text)
	root, bad := parseYAML(path, text)
	if bad != nil {
		return nil, []Error{*bad}
	}
	r := &reader{decoder: decoder{file: path}}
	f := r.root(root)
	if len(r.errors) == 0 {
		return f, nil
	}
	return nil, tidy(path, r.errors)
}

func parseYAML(path string, text []byte) (*yaml.Node, *Error) {
	line := 0
	for row := range bytes.Lines(text) {
		if line++; !utf8.Valid(row) {
			return nil, &Error{topologies.Pos{File: path, Line: line}, "the line is not UTF-8", "save the file as UTF-8; write a binary body as !!binary BASE64"}
		}
	}
	root, fault := load.ParseYAML(path, text)
	switch {
	case fault == nil && root.Kind == yaml.MappingNode:
		return root, nil
	case fault == nil && !bytes.Contains(text, []byte(".channels")):
		return nil, &Error{topologies.Pos{File: path, Line: root.Line}, "the file is not a mapping", `begin it with "topology: FILE" and "tests:"`}
	case !load.IsYAML(path) && bytes.Contains(text, []byte(".channels")), fault == nil:
		return nil, notATest(path)
	case fault.Code == "SL0153":
		return nil, &Error{fault.Pos, "invalid YAML: " + topologies.Redact(fault.Message), syntaxHint}
	}
	return nil, &Error{fault.Pos, fault.Message, `a test file is one YAML document with "topology" and "tests"`}
}

const syntaxHint = `check the indentation (spaces only), and put text with any of : { [ # \ in single quotes`

func notATest(path string) *Error {
	return &Error{topologies.Pos{File: path}, "this is a topology, not a test file", "write a first test for it with: sluice test --init " + path}
}

// tidy sorts errors, the test file's first, drops those that aliases repeated, and bounds their number.
func tidy(path string, errs []Error) []Error {
	other := func(e Error) string {
		if e.Pos.File == path {
			return ""
		}
		return e.Pos.File
	}
	slices.SortStableFunc(errs, func(a, b Error) int {
		return cmp.Or(cmp.Compare(other(a), other(b)), cmp.Compare(a.Pos.Line, b.Pos.Line), cmp.Compare(a.Pos.Column, b.Pos.Column), cmp.Compare(a.Message, b.Message))
	})
	if errs = slices.Compact(errs); len(errs) > errorsMax {
		more := Error{errs[errorsMax].Pos, fmt.Sprintf("%d more errors", len(errs)-errorsMax), "fix those above and run again"}
		errs = append(errs[:errorsMax], more)
	}
	return errs
}

// reader reads one file.
type reader struct {
	decoder
	// topology is nil if it could not be read. Names are not checked then.
	topology *topologies.Topology
}

func (r *reader) root(n *yaml.Node) *File {
	if isTopology(n) {
		r.errors = append(r.errors, *notATest(r.file))
		return nil
	}
	o := r.object(n, "the file", "topology", "agent", "env", "sys", "lenient", "compat", "nodes", "timeout", "tests")
	if o == nil {
		return nil
	}
	f := &File{Path: r.file, Env: r.texts(o.get("env"), "env"), Sys: r.texts(o.get("sys"), "sys")}
	f.Agent, _ = r.text(o.get("agent"), "agent")
	f.Lenient = r.boolean(o.get("lenient"), "lenient")
	f.Compat = r.choice(o.get("compat"), "compat", "flume") != ""
	if path, ok := r.text(r.require(o, "the file", "topology", "flume.conf"), "topology"); ok {
		r.readTopology(f, o, path)
	}
	defaults := r.settings(o, Test{Nodes: 1, Timeout: DefaultTimeout})
	tests := r.require(o, "the file", "tests", "[{name: …, given: …, expect: …}]")
	if isEmptyList(tests) {
		r.fail(tests, "add one; sluice test --init writes examples", "the file has no tests")
	}
	lines := map[string]int{}
	for _, item := range r.list(tests, "tests", testsMax) {
		t := r.test(item, defaults)
		if first, twice := lines[t.Name]; twice && t.Name != "" {
			r.fail(item, "give each test its own name", "the test in line %d is also called %s", first, quoted(t.Name))
		}
		lines[t.Name] = t.Pos.Line
		f.Tests = append(f.Tests, t)
	}
	return f
}

func isTopology(root *yaml.Node) bool {
	has := func(key string) bool {
		return slices.ContainsFunc(root.Content, func(n *yaml.Node) bool { return n.Value == key })
	}
	return has("version") && (has("agents") || has("topics")) && !has("tests")
}

func (r *reader) readTopology(f *File, o *object, path string) {
	if f.TopologyPath = path; !filepath.IsAbs(path) {
		f.TopologyPath = filepath.Join(filepath.Dir(f.Path), path)
	}
	faults, err := f.loadTopology()
	if err != nil {
		r.fail(o.get("topology"), "the path is relative to the test file", "cannot read the topology %s: %s", quoted(f.TopologyPath), reason(err))
		return
	}
	for _, fault := range faults {
		if fault.Code == "SL0101" && f.Agent != "" {
			all := *f
			all.Agent = ""
			if _, err := all.loadTopology(); err == nil {
				r.fail(o.get("agent"), suggest(f.Agent, agentNames(all.Topology), "it has"), "the topology has no agent %s", quoted(f.Agent))
				continue
			}
		}
		r.errors = append(r.errors, topologyError(fault))
	}
	if len(faults) == 0 {
		r.topology = f.Topology
	}
}

// loadTopology sets TopologyFiles and Topology, and returns the topology's errors.
func (f *File) loadTopology() (faults []topologies.Fault, err error) {
	if f.TopologyFiles, err = load.Files([]string{f.TopologyPath}); err != nil {
		return nil, err
	}
	f.Topology, faults, err = standin.Read(f.TopologyFiles, f.Input())
	f.Warnings = slices.DeleteFunc(slices.Clone(faults), func(fault topologies.Fault) bool { return fault.Severity != topologies.Warning })
	return slices.DeleteFunc(faults, func(fault topologies.Fault) bool { return fault.Severity != topologies.Error }), err
}

// Input names the file's topology for the stand-ins.
func (f *File) Input() standin.Input {
	return standin.Input{Paths: []string{f.TopologyPath}, Agent: f.Agent, Env: f.Env, Sys: f.Sys, Lenient: f.Lenient, Compat: f.Compat}
}

func topologyError(f topologies.Fault) Error {
	hint := cmp.Or(f.Hint, "see sluice explain "+f.Code)
	if strings.Contains(f.Message, "${host:") {
		hint = `a test has no host; give host.label.KEY in the test file, under "sys"`
	} else if f.Code == "SL0151" || strings.Contains(f.Message, "${") {
		hint = `a test does not see the shell's variables; give values in the test file, under "env" or "sys"`
	}
	return Error{f.Pos, topologies.Redact(f.Message) + " [" + f.Code + "]", topologies.Redact(hint)}
}

// settings reads what both the file and a test can set.
func (r *reader) settings(o *object, t Test) Test {
	if n := o.get("nodes"); n != nil {
		// After a mistake, 3 keeps the faults that need a cluster from being reported too.
		if t.Nodes = 3; r.choice(n, "nodes", "1", "3") == "1" {
			t.Nodes = 1
		}
	}
	if timeout, ok := r.duration(o.get("timeout"), "timeout", 100*time.Millisecond, timeoutMax); ok {
		t.Timeout = timeout
	}
	return t
}

func (r *reader) test(n *yaml.Node, defaults Test) Test {
	o := r.object(n, "a test", "name", "nodes", "timeout", "given", "load", "faults", "seed", "expect")
	if o == nil {
		return Test{}
	}
	t := r.settings(o, defaults)
	t.Pos = r.pos(n)
	name, ok := r.text(r.require(o, "the test", "name", "a node kill loses nothing"), "name")
	if t.Name = strings.TrimSpace(name); ok && (t.Name == "" || len(t.Name) > nameMax || strings.ContainsFunc(t.Name, unicode.IsControl)) {
		r.fail(o.get("name"), fmt.Sprintf("use one line of 1 to %d bytes", nameMax), "a test cannot be called %s", quoted(name))
	}
	switch r.oneOf(o, "the test", "given", "load") {
	case "given":
		r.behaviourTest(&t, o)
	case "load":
		r.faultTest(&t, o)
	default:
		r.fail(n, `add "given" with events, or "load" for a fault test`, "the test sends nothing")
	}
	return t
}

func (r *reader) assertsNothing(o *object, example string) {
	r.fail(o.at("expect"), "say what must hold, as in expect: "+example, "the test asserts nothing")
}
