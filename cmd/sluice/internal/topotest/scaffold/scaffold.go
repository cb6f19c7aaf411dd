// Package scaffold writes a first test file for a topology: sluice test --init. It finds an
// event that passes the topology's interceptors, and works out where that event arrives.
package scaffold

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// variablesMax bounds the variables for which a value is sought; each costs several parses.
const variablesMax = 50

// Result is a test file that was written.
type Result struct {
	Path string `json:"path"`
	// Notes say what the user must change in it, or know before running it.
	Notes []string `json:"notes,omitempty"`
}

// Write writes NAME_test.yaml beside the topology NAME.conf, or into a topology's directory.
// agent may be empty. It never overwrites a file.
func Write(topology, agent string) (Result, error) {
	info, err := os.Stat(topology)
	if err != nil {
		return Result{}, fmt.Errorf("read the topology: %w", err)
	}
	relative := filepath.Base(topology)
	stem := strings.TrimSuffix(relative, filepath.Ext(relative))
	path := filepath.Join(filepath.Dir(topology), stem+"_test.yaml")
	switch {
	case info.IsDir():
		path, relative = filepath.Join(topology, "topology_test.yaml"), "."
	case !info.Mode().IsRegular():
		return Result{}, fmt.Errorf("%s is not a regular file; save the topology in one", topology)
	case load.IsYAML(topology) && strings.HasSuffix(stem, "_test"):
		if _, errs := testfile.Read(topology); errs == nil {
			return Result{}, fmt.Errorf("%s is a test file; run it without --init", topology)
		}
	}
	p, err := plan(standin.Input{Paths: []string{topology}, Agent: agent})
	if err != nil {
		return Result{}, err
	}
	text := p.render(path, relative)
	if _, errs := testfile.Parse(path, text); errs != nil {
		return Result{}, fmt.Errorf("cannot write a first test for this topology; write one as in docs/pipelines/testing.md: %w", errs[0])
	}
	return Result{path, p.notes()}, create(path, text)
}

func create(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists and is left as it is; run it with sluice test %[1]s, or remove it to start again", path)
	}
	if err != nil {
		return fmt.Errorf("%w; copy the topology to a directory that you can write to", err)
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// firstTest is all that goes into the file.
type firstTest struct {
	standin.Input
	graph graph
	entry entry
	// event is a template, as a load's is. outcome is what becomes of it.
	event   standin.Event
	outcome outcome
}

func plan(in standin.Input) (p *firstTest, err error) {
	files, err := load.Files(in.Paths)
	if err != nil {
		return nil, err
	}
	p = &firstTest{Input: withVariables(in, files)}
	// The stand-ins tell which events a source takes, and how agents connect. No node runs,
	// so the broker's address is a listener that never answers.
	dir, err := os.MkdirTemp("", "sluice-init-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	broker, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, broker.Close()) }()
	t, err := standin.Start(standin.Options{Input: p.Input, Dir: dir, Nodes: []string{"n1"}, Brokers: []string{broker.Addr().String()}, AllowJava: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	p.graph = graph{t}
	if !p.choose() {
		return nil, fmt.Errorf("%s has no source and no topic to send events to", in.Paths[0])
	}
	return p, nil
}

// choose takes the first entry and event that reach a sink, or else the first of all.
func (p *firstTest) choose() (found bool) {
	for _, entry := range p.graph.entries() {
		for _, event := range p.graph.candidates(entry) {
			o := p.graph.predict(entry, event)
			if !found || o.usable() {
				p.entry, p.event, p.outcome, found = entry, event, o, true
			}
			if o.usable() {
				return true
			}
		}
	}
	return found
}

// reference matches ${env:NAME}, ${sys:key}, ${NAME} and ${filter['NAME']}, which have no default.
var reference = regexp.MustCompile(`\$?\$\{(?:(env|sys):([\w.-]+)|([A-Z_][A-Z0-9_]*)|(\w+)\[['"]?(\w+)['"]?\])\}`)

// withVariables gives a made-up value to each variable that the files need. The shell's
// values are not copied: they may be secrets, and the test file is meant to be committed.
func withVariables(in standin.Input, files []flume.File) standin.Input {
	in.Env, in.Sys = map[string]string{}, map[string]string{}
	type variable struct {
		values map[string]string
		name   string
	}
	var all []variable
	for _, f := range files {
		for line := range strings.Lines(string(f.Data)) {
			if strings.HasPrefix(strings.TrimSpace(line), "#") {
				continue
			}
			for _, m := range reference.FindAllStringSubmatch(line, -1) {
				v := variable{in.Env, m[2] + m[3] + m[5]}
				if m[1] == "sys" {
					v.values = in.Sys
				}
				if strings.HasPrefix(m[0], "$$") || v.values[v.name] != "" || len(all) == variablesMax {
					continue
				}
				if m[3] != "" {
					in.Sys["propertiesImplementation"] = "org.apache.flume.node.EnvVarResolverProperties"
				}
				v.values[v.name], all = "test", append(all, v)
			}
		}
	}
	for _, v := range all {
		best, fewest := "test", problems(in, files)
		for _, value := range []string{"1000", "100", "localhost:9092", "true", "http://localhost:8080", "/test", "a-placeholder-of-32-bytes-length"} {
			if v.values[v.name] = value; fewest > 0 {
				if n := problems(in, files); n < fewest {
					best, fewest = value, n
				}
			}
		}
		v.values[v.name] = best
	}
	return in
}

// problems weighs what is wrong with the files under in's variables.
func problems(in standin.Input, files []flume.File) (weight int) {
	_, faults, _ := standin.Read(files, in) // Start reports an error
	for _, f := range faults {
		switch f.Severity {
		case topologies.Error:
			weight += 100
		case topologies.Warning:
			weight++
		}
	}
	return weight
}
