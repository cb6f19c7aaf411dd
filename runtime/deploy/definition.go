// Package deploy is the deployment reconciler: it makes a node run the topologies that
// its files and its cluster define, and follows their changes.
package deploy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

// Definition is a topology as its files tell it. Texts travel and not parsed
// topologies, so that places in messages stay those of the user's files.
type Definition struct {
	Name  string `json:"name"` // empty: the one that the files declare, or else the base name of the first
	Files []File `json:"files"`
	// Paths are where they were read from: files and folders.
	Paths []string `json:"paths,omitempty"`
	// Agent is the one to run of those in the files; empty: all of them.
	Agent   string `json:"agent,omitempty"`
	Lenient bool   `json:"lenient,omitempty"` // drop what is faulty, as Flume does
	Compat  bool   `json:"compat,omitempty"`  // keep Flume's defects too
	// Properties are Java's system properties (-Dkey=value), for substitution.
	Properties map[string]string `json:"properties,omitempty"`
	// Remote, if set, is where Files came from and where they are read again. Paths then
	// only name it. Set Name too.
	Remote Remote `json:"-"`
	// IDs, unless nil, are those that an edge host has been sent by its cluster.
	IDs topologies.IDs `json:"-"`
}

// File is one file of a definition; a later one overrides the properties of
// those before it.
type File struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// MarshalJSON converts a text that is not UTF-8 as the reader of flume.conf does. JSON
// would replace its bytes, and a sent or stored definition would mean something else.
func (f File) MarshalJSON() ([]byte, error) {
	if !utf8.ValidString(f.Text) {
		f.Text = string(textfile.Clean([]byte(f.Text)))
	}
	if !utf8.ValidString(f.Text) {
		f.Text, _ = charmap.ISO8859_1.NewDecoder().String(f.Text) // every byte is a character
	}
	type plain File
	return json.Marshal(plain(f))
}

// Source is the text of the file called name, for RenderFaults.
func (d Definition) Source(name string) []byte {
	for _, f := range d.Files {
		if f.Name == name {
			return []byte(f.Text)
		}
	}
	return nil
}

// ReadDefinition reads the files of a definition from this machine. A folder
// stands for the files in it.
func ReadDefinition(d Definition, paths ...string) (Definition, error) {
	files, err := load.Files(paths)
	if err != nil {
		return d, err
	}
	d.Paths, d.Files = paths, nil
	for _, f := range files {
		d.Files = append(d.Files, File{Name: f.Name, Text: string(f.Data)})
	}
	if d.Name == "" {
		d.Name = cmp.Or(d.DeclaredName(), load.BaseName(paths[0]))
	}
	return d, nil
}

// DeclaredName is the name that the files give their topology, or "".
func (d Definition) DeclaredName() string {
	files, _ := d.Inputs(false)
	return load.DeclaredName(files)
}

// Inputs returns d as the readers in topologies/flume and topologies/load take it, with
// the environment of this process. Config filters run commands only with allowExec.
func (d Definition) Inputs(allowExec bool) ([]flume.File, flume.Options) {
	var files []flume.File
	for _, f := range d.Files {
		files = append(files, flume.File{Name: f.Name, Data: []byte(f.Text)})
	}
	env := map[string]string{}
	for _, kv := range os.Environ() {
		k, v, _ := strings.Cut(kv, "=")
		env[k] = v
	}
	o := flume.Options{Agent: d.Agent, Env: env, Sys: d.Properties, Lenient: d.Lenient, Compat: d.Compat}
	if allowExec {
		o.Command = flume.Command
	}
	return files, o
}

// Digest is the SHA-256 of the definition's files, one after the other, as "sha256:HEX".
func (d Definition) Digest() string {
	h := sha256.New()
	for _, f := range d.Files {
		h.Write([]byte(f.Text))
	}
	return fmt.Sprintf("sha256:%x", h.Sum(nil))
}

// AuditTo has every configuration that the node loads recorded. Call it before Deploy.
func (d *Deployments) AuditTo(log *audit.Log) { d.audit = log }

// recordLoad leaves out why a load failed: the node's log has that.
func (d *Deployments) recordLoad(def Definition, from string, err error) {
	d.audit.Record(audit.Event{Type: audit.Change, OK: err == nil, Request: "load", Resource: "Topology:" + def.Name, Detail: def.Digest() + " " + from})
}

// Node runs topologies. runtime/node implements it.
type Node interface {
	// Deploy makes t the running topology of its name: all of it or nothing,
	// touching only what differs.
	Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error)
	// Plan says what Deploy would do, or why it would not.
	Plan(t *topologies.Topology) (topologies.Plan, error)
	// Undeploy stops and forgets the topology called name.
	Undeploy(ctx context.Context, name string) error
	// Registry stores what is deployed over the API; nil on a node without a broker.
	Registry() Registry
}

// FullRegistry is a Registry with all the optional methods that Deployments use.
type FullRegistry interface {
	Registry
	versionedRegistry
	supervisor
	identifier
	undoer
}

// Errors that callers tell apart.
var (
	ErrNotFound = errors.New("not found")
	// ErrBadConfig is a definition that cannot run; nothing was changed.
	ErrBadConfig = errors.New("bad configuration")
	ErrDraining  = errors.New("the node is stopping")
)
